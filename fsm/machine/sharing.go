package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func galleryShare(e *entry, c *command.GalleryShare) (*none, error) {
	old := e.Gallery(c.Ref)
	if old == nil {
		return nil, notFound("gallery", c.Ref)
	}
	err := checkPrecondition(c.If, c.Ref.String(), old.ETag)
	if err != nil {
		return nil, err
	}
	row := *old
	if row.Sharing, err = old.Sharing.Apply(c.Update, c.GUID); err != nil {
		return nil, err
	}
	if err := checkShareable(e.View, &row); err != nil {
		return nil, err
	}
	row.ETag, row.Updated, row.UpdatedBy = e.Index(), e.Now(), e.Principal
	state.Put(e.Tx, &row)
	revokeConsumerURLs(e.Tx, old, row.Sharing)
	if e.started != nil {
		e.started.Sharing = &c.Update
	}
	return nil, nil
}

// checkSharingRules is the admission rule for shared galleries and restricted regions.
func checkSharingRules(view *state.View, c command.UserCommand) error {
	switch c := c.(type) {
	case *command.GalleryPut:
		return checkShareable(view, &c.Gallery)
	case *command.GalleryDelete:
		return checkNotPublic(view.Gallery(c.Ref))
	case *command.GroupDelete:
		return checkNotPublic(view.GalleriesOfGroup(c.Ref)...)
	case *command.VersionPut:
		if deleted := view.DeletedVersion(c.Version.Ref); c.Restore && deleted != nil { // its replicas are still in place
			return checkPublishable(view, &c.Version, &deleted.Version)
		}
		return checkPublishable(view, &c.Version, view.Version(c.Version.Ref))
	case *command.SnapshotPut:
		if view.Snapshot(c.Snapshot.Ref) == nil {
			return checkRegionAccess(view, c.Snapshot.Ref.Subscription, c.Snapshot.Location)
		}
	}
	return nil
}

// checkShareable refuses to share a private gallery that holds an encrypted version.
func checkShareable(view *state.View, row *gallery.Gallery) error {
	if old := view.Gallery(row.Ref); old == nil || !old.Sharing.Private() || row.Sharing.Private() {
		return nil
	}
	for _, image := range view.Images(row.Ref) {
		for _, v := range view.Versions(image.Ref) {
			if v.Encrypted() {
				return fail(gallery.ErrNotAllowed, row.Ref.String(),
					"a shared gallery cannot hold encrypted versions; delete %s or share another gallery", v.Ref)
			}
		}
	}
	return nil
}

// checkPublishable checks a version against its gallery's sharing and the restricted regions. old may be nil.
func checkPublishable(view *state.View, row, old *gallery.ImageVersion) error {
	if g := view.Gallery(row.Ref.GalleryRef); g != nil && !g.Sharing.Private() && row.Encrypted() {
		return fail(gallery.ErrNotAllowed, row.Ref.String(),
			"a shared gallery cannot hold encrypted versions; use a private gallery or reset this one's sharing")
	}
	for _, t := range row.Publishing.TargetRegions {
		if old != nil {
			if _, kept := old.Publishing.Target(t.Region); kept {
				continue
			}
		}
		if err := checkRegionAccess(view, row.Ref.Subscription, t.Region); err != nil {
			return err
		}
	}
	if old == nil {
		return checkRegionAccess(view, row.Ref.Subscription, row.Location)
	}
	return nil
}

func checkNotPublic(galleries ...*gallery.Gallery) error {
	for _, g := range galleries {
		if g != nil && g.Sharing.Public {
			return fail(gallery.ErrNotAllowed, g.Ref.String(), "a community gallery cannot be deleted; reset its sharing first")
		}
	}
	return nil
}
