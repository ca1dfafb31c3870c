package galleries

import (
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/downloads"
	"loggia/fsm/machine/internal/hosts"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func galleryPut(e *apply.Entry, c *command.GalleryPut) (*gallery.Gallery, error) {
	row := c.Gallery
	name := row.Ref.String()
	old := e.Gallery(row.Ref)
	if err := apply.CheckPrecondition(c.If, name, etagOf(old)); err != nil {
		return nil, err
	}

	if old != nil {
		if err := row.CheckUpdate(old); err != nil {
			return nil, apply.WithResource(err, name)
		}
		if err := apply.CheckGroupNotDeleting(e.View, old.Group()); err != nil {
			return nil, err
		}
		row.Ref = old.Ref
		row.ResourceGroup = old.ResourceGroup
		row.Created = old.Created
		row.CreatedBy = old.CreatedBy
		noteSoftDeleteOff(e, &row, old)
	} else {
		if e.Region(row.Location) == nil {
			return nil, apply.Invalid(name, "location", "no region %q in this cluster", row.Location)
		}
		if err := prepareNewGallery(e, &row); err != nil {
			return nil, err
		}
		row.Created = hosts.UnboundTime(e.Tx)
		row.CreatedBy = e.Principal
	}

	row.ETag = e.Index()
	row.Updated = e.Now()
	row.UpdatedBy = e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

// prepareNewGallery checks a new gallery against its subscription and resource group, and fills in the group's stored
// name.
func prepareNewGallery(e *apply.Entry, row *gallery.Gallery) error {
	if !e.Knows(feature.Tenancy) {
		return nil
	}
	name := row.Ref.String()
	s := e.Subscription(row.Ref.Subscription)
	if s == nil {
		return apply.NotFound("subscription", row.Ref.Subscription)
	}
	if s.Tenant != row.Tenant {
		return apply.Invalid(name, "tenant", "must match the subscription's, %s", s.Tenant)
	}
	g, err := apply.EnsureGroup(e, row.Group(), row.Location, name)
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

func galleryDelete(e *apply.Entry, c *command.GalleryDelete) (*apply.None, error) {
	row := e.Gallery(c.Ref)
	if row == nil {
		return nil, apply.NotFound("gallery", c.Ref)
	}
	if err := apply.CheckPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	if children := e.Images(c.Ref); len(children) > 0 {
		return nil, apply.Fail(gallery.ErrInUse, c.Ref.String(), "it has %s", apply.DescribeList(children, "image definition", imageName))
	}
	if children := e.Applications(c.Ref); len(children) > 0 {
		return nil, apply.Fail(gallery.ErrInUse, c.Ref.String(),
			"it has %s", apply.DescribeList(children, "application definition", imageName))
	}
	removeGallery(e.Tx, row)
	return nil, nil
}

func removeGallery(tx *state.Tx, row *gallery.Gallery) {
	downloads.DropFeeds(tx, row.Ref)
	identity.DropAssignments(tx, row.Scope())
	state.Delete(tx, row)
}

func imageName(i *gallery.Image) string { return i.Ref.String() }

// noteSoftDeleteOff marks the event of a gallery write that turns soft delete off.
func noteSoftDeleteOff(e *apply.Entry, row, old *gallery.Gallery) {
	if e.Knows(feature.PurgeRight) && old.SoftDeletePolicy().Enabled && !row.SoftDeletePolicy().Enabled {
		e.Event.Note = strings.TrimSuffix("soft delete turned off; "+e.Event.Note, "; ")
	}
}

func galleryShare(e *apply.Entry, c *command.GalleryShare) (*apply.None, error) {
	old := e.Gallery(c.Ref)
	if old == nil {
		return nil, apply.NotFound("gallery", c.Ref)
	}
	err := apply.CheckPrecondition(c.If, c.Ref.String(), old.ETag)
	if err != nil {
		return nil, err
	}
	row := *old
	if row.Sharing, err = old.Sharing.Apply(c.Update, c.GUID); err != nil {
		return nil, err
	}
	if err := admission.CheckShareable(e.View, &row); err != nil {
		return nil, err
	}
	row.ETag = e.Index()
	row.Updated = e.Now()
	row.UpdatedBy = e.Principal
	state.Put(e.Tx, &row)
	downloads.RevokeConsumerURLs(e.Tx, old, row.Sharing)
	if e.Started != nil {
		e.Started.Sharing = &c.Update
	}
	return nil, nil
}
