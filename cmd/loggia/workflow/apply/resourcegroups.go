package apply

import (
	"cmp"
	"context"
	"maps"

	"loggia/api/client"
	"loggia/gallery"
)

// armResource has the members that ARM's resources have in common.
type armResource struct {
	ID       string            `json:"id,omitempty"`
	Name     string            `json:"name,omitempty"`
	Location string            `json:"location,omitempty"`
	Tags     map[string]string `json:"tags"`
}

// armBody returns the body that creates a resource, or replaces its tags.
func (s *session) armBody(c *Change, location string, tags map[string]string) armResource {
	body := armResource{Tags: map[string]string{}}
	maps.Copy(body.Tags, tags)
	if c.Action == Create {
		body.Location = cmp.Or(location, s.Client.AwayFrom(), s.me.Region)
	}
	return body
}

func (s *session) readGroups(ctx context.Context, f *File) error {
	groups, err := client.ARMList[armResource](ctx, s.Client, resourcesAPI.at(s.id(scope{})+"/resourceGroups"))
	for _, g := range groups {
		insert(&f.ResourceGroups, g.Name, &ResourceGroup{GroupSettings: GroupSettings{g.Location, g.Tags}})
	}
	return s.tolerate(kindGroup, scope{}, err)
}

// checkGroup fails if a resource group other than the default one is neither stored nor declared.
func (s *session) checkGroup(key, name string) error {
	if name == "" || s.exists(address{kind: kindGroup, scope: scope{group: name}}) {
		return nil
	}
	return refusef(gallery.ErrNotFound, key, "no resource group %s; declare it under resourceGroups", name)
}

func (g *GroupSettings) normalize(at address) error {
	row := gallery.ResourceGroup{
		Ref:      gallery.GroupRef{Subscription: placeholderID, Group: gallery.GroupName(at.group)},
		Location: placeholderRegion,
		Tags:     g.Tags,
	}
	return row.Validate()
}

func (*GroupSettings) get(ctx context.Context, s *session, at address) (stored, error) {
	return armGet(ctx, s, resourcesAPI.at(s.id(at.scope)), func(g armResource) settings { return &GroupSettings{g.Location, g.Tags} })
}

func (g *GroupSettings) put(ctx context.Context, s *session, c *Change, old stored) error {
	return s.armWrite(ctx, old.putOrPatch(), resourcesAPI.at(s.id(c.scope)), s.armBody(c, g.Location, g.Tags), old)
}
