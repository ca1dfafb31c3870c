package machine

import (
	"fmt"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func galleryPut(e *entry, c *command.GalleryPut) (*gallery.Gallery, error) {
	row := c.Gallery
	name := row.Ref.String()
	old := e.Gallery(row.Ref)
	if err := checkPrecondition(c.If, name, etagOf(old)); err != nil {
		return nil, err
	}
	if old != nil {
		if err := row.CheckUpdate(old); err != nil {
			return nil, withResource(err, name)
		}
		if err := checkGroupNotDeleting(e.View, old.Group()); err != nil {
			return nil, err
		}
		row.Ref, row.ResourceGroup, row.Created, row.CreatedBy = old.Ref, old.ResourceGroup, old.Created, old.CreatedBy
		noteSoftDeleteOff(e, &row, old)
	} else {
		if e.Region(row.Location) == nil {
			return nil, invalid(name, "location", "no region %q in this cluster", row.Location)
		}
		if err := prepareNewGallery(e, &row); err != nil {
			return nil, err
		}
		row.Created, row.CreatedBy = unboundTime(e.Tx), e.Principal
	}
	row.ETag, row.Updated, row.UpdatedBy = e.Index(), e.Now(), e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

// prepareNewGallery checks a new gallery against its subscription and resource group, and fills in the group's stored
// name.
func prepareNewGallery(e *entry, row *gallery.Gallery) error {
	if !e.knows(feature.Tenancy) {
		return nil
	}
	name := row.Ref.String()
	s := e.Subscription(row.Ref.Subscription)
	if s == nil {
		return notFound("subscription", row.Ref.Subscription)
	}
	if s.Tenant != row.Tenant {
		return invalid(name, "tenant", "must match the subscription's, %s", s.Tenant)
	}
	g, err := ensureGroup(e, row.Group(), row.Location, name)
	if err != nil {
		return err
	}
	row.ResourceGroup = string(g.Ref.Group)
	return nil
}

// etagOf returns the etag of a gallery, or 0 for nil.
func etagOf(g *gallery.Gallery) uint64 {
	if g == nil {
		return 0
	}
	return g.ETag
}

func galleryDelete(e *entry, c *command.GalleryDelete) (*none, error) {
	row := e.Gallery(c.Ref)
	if row == nil {
		return nil, notFound("gallery", c.Ref)
	}
	if err := checkPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	if children := e.Images(c.Ref); len(children) > 0 {
		return nil, fail(gallery.ErrInUse, c.Ref.String(), "it has %s", describeList(children, "image definition", imageName))
	}
	if children := e.Applications(c.Ref); len(children) > 0 {
		return nil, fail(gallery.ErrInUse, c.Ref.String(), "it has %s", describeList(children, "application definition", imageName))
	}
	dropFeeds(e.Tx, row.Ref)
	dropAssignments(e.Tx, row.Scope())
	state.Delete(e.Tx, row)
	return nil, nil
}

// maxNamesInMessage limits the names that describeList prints.
const maxNamesInMessage = 5

// describeList counts the items and names the first few, for example "7 versions: a, b, c, d, e, ...".
func describeList[T any](all []T, noun string, name func(T) string) string {
	names := make([]string, 0, maxNamesInMessage+1)
	for i, x := range all {
		if i == maxNamesInMessage {
			names = append(names, "...")
			break
		}
		names = append(names, name(x))
	}
	if len(all) != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s: %s", len(all), noun, strings.Join(names, ", "))
}

func versionName(v *gallery.ImageVersion) string { return v.Ref.String() }

func imageName(i *gallery.Image) string { return i.Ref.String() }
