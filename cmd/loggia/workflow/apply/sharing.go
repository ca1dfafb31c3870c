package apply

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"

	"loggia/gallery"
)

const (
	subscriptionsGroup = "Subscriptions"
	tenantsGroup       = "AADTenants"
)

type recipients struct {
	Type string   `json:"type"`
	IDs  []string `json:"ids"`
}

type armSharing struct {
	Properties struct {
		SharingProfile struct {
			Permissions          gallery.SharingMode
			Groups               []recipients
			CommunityGalleryInfo struct {
				gallery.CommunityInfo
				CommunityGalleryEnabled bool
			}
		}
	}
}

type sharingUpdate struct {
	Operation gallery.SharingOperation `json:"operationType"`
	Groups    []recipients             `json:"groups,omitempty"`
	Community gallery.CommunityInfo    `json:"communityGalleryInfo,omitzero"`
}

func (sh *Sharing) mode() gallery.SharingMode {
	switch {
	case sh.Community != Community{}:
		return gallery.SharingCommunity
	case len(sh.Subscriptions)+len(sh.Tenants) > 0:
		return gallery.SharingGroups
	}
	return gallery.SharingPrivate
}

func (sh *Sharing) normalize(address) error {
	switch {
	case len(sh.Subscriptions) > gallery.MaxSharedSubscriptions || len(sh.Tenants) > gallery.MaxSharedTenants:
		return invalidf("", "at most %d subscriptions and %d tenants", gallery.MaxSharedSubscriptions, gallery.MaxSharedTenants)
	case sh.mode() != gallery.SharingCommunity:
		return nil
	case len(sh.Subscriptions)+len(sh.Tenants) > 0:
		return invalidf("community", "cannot be combined with subscriptions or tenants")
	}
	return gallery.CommunityInfo(sh.Community).Validate()
}

func (sh *Sharing) resolve(s *session, _ *address) error {
	resolve := func(key string, names *[]string, table nameTable) error {
		for i, name := range *names {
			id, err := table.id(name)
			if err != nil {
				return refusef(gallery.ErrNotFound, key, "%v", err)
			}
			(*names)[i] = table.label(id)
		}
		*names = sortedSet(*names)
		return nil
	}
	return cmp.Or(resolve("subscriptions", &sh.Subscriptions, s.subscriptionNames()), resolve("tenants", &sh.Tenants, s.tenantNames()))
}

func (sh *Sharing) check(_ context.Context, _ *session, c *Change) error {
	old := c.old.(*Sharing)
	if old.mode() == gallery.SharingCommunity && old.Community.Prefix != sh.Community.Prefix {
		c.warnDestructive("the gallery loses its public name for good")
	}
	if sh.mode() == gallery.SharingCommunity && old.mode() != gallery.SharingCommunity {
		c.warnf("every authenticated principal can read this gallery")
	}
	return nil
}

func (*Sharing) get(ctx context.Context, s *session, at address) (stored, error) {
	request := galleriesAPI.at(s.id(at.scope))
	request.Query = url.Values{"$expand": {"SharingProfile/Groups"}}
	return armGet(ctx, s, request, func(g armSharing) settings {
		out := &Sharing{}
		profile := g.Properties.SharingProfile
		if info := profile.CommunityGalleryInfo; info.CommunityGalleryEnabled {
			out.Community = Community(info.CommunityInfo)
		}
		for _, group := range profile.Groups {
			for _, id := range group.IDs {
				if group.Type == tenantsGroup {
					out.Tenants = append(out.Tenants, s.tenantNames().label(id))
				} else {
					out.Subscriptions = append(out.Subscriptions, s.subscriptionNames().label(id))
				}
			}
		}
		return out
	})
}

// put takes up to two steps. Recipients that stay are never without access.
func (sh *Sharing) put(ctx context.Context, s *session, c *Change, old stored) error {
	was := old.settings.(*Sharing)
	profile := old.raw.(armSharing).Properties.SharingProfile
	var steps []sharingUpdate
	if mode := cmp.Or(profile.Permissions, gallery.SharingPrivate); mode != gallery.SharingPrivate &&
		(mode != sh.mode() || profile.CommunityGalleryInfo.Prefix != sh.Community.Prefix) {
		steps = append(steps, sharingUpdate{Operation: gallery.ShareReset})
		was = &Sharing{}
	}
	if removed := was.recipientsWithout(s, sh); len(removed) > 0 {
		steps = append(steps, sharingUpdate{Operation: gallery.ShareRemove, Groups: removed})
	}
	if added := sh.recipientsWithout(s, was); len(added) > 0 {
		steps = append(steps, sharingUpdate{Operation: gallery.ShareAdd, Groups: added})
	}
	if sh.mode() == gallery.SharingCommunity {
		steps = append(steps, sharingUpdate{Operation: gallery.ShareEnableCommunity, Community: gallery.CommunityInfo(sh.Community)})
	}
	for _, step := range steps {
		if err := s.armWrite(ctx, http.MethodPost, galleriesAPI.at(s.id(c.scope)+"/share"), step, old); err != nil {
			return err
		}
		old.etag = "" // the response has none
	}
	return nil
}

func (sh *Sharing) recipientsWithout(s *session, other *Sharing) (groups []recipients) {
	add := func(groupType string, names, without []string, table nameTable) {
		group := recipients{Type: groupType}
		for _, name := range names {
			if id, _ := table.id(name); !slices.Contains(without, name) { // all names are resolved
				group.IDs = append(group.IDs, id)
			}
		}
		if len(group.IDs) > 0 {
			groups = append(groups, group)
		}
	}
	add(subscriptionsGroup, sh.Subscriptions, other.Subscriptions, s.subscriptionNames())
	add(tenantsGroup, sh.Tenants, other.Tenants, s.tenantNames())
	return groups
}
