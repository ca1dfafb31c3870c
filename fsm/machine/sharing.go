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
	err := check(c.If, c.Ref.String(), old.ETag)
	if err != nil {
		return nil, err
	}
	row := *old
	if row.Sharing, err = old.Sharing.Apply(c.Update, c.GUID); err != nil {
		return nil, err
	}
	if err := e.checkShareable(&row); err != nil {
		return nil, err
	}
	row.ETag, row.Updated, row.UpdatedBy = e.Index(), e.Now(), e.Principal
	state.Put(e.Tx, &row)
	e.revokeConsumerURLs(old, row.Sharing)
	if e.started != nil {
		e.started.Sharing = &c.Update
	}
	return nil, nil
}

// checkSharingRules is the admission rule for shared galleries and restricted regions.
func checkSharingRules(e *entry, c command.Command) error {
	switch c := c.(type) {
	case *command.GalleryPut:
		return e.checkShareable(&c.Gallery)
	case *command.GalleryDelete:
		return checkNotPublic(e.Gallery(c.Ref))
	case *command.GroupDelete:
		return checkNotPublic(e.GalleriesOfGroup(c.Ref)...)
	case *command.VersionPut:
		if deleted := e.DeletedVersion(c.Version.Ref); c.Restore && deleted != nil { // its replicas are still in place
			return e.checkPublishable(&c.Version, &deleted.Version)
		}
		return e.checkPublishable(&c.Version, e.Version(c.Version.Ref))
	case *command.SnapshotPut:
		if e.Snapshot(c.Snapshot.Ref) == nil {
			return e.checkRegionAccess(c.Snapshot.Ref.Subscription, c.Snapshot.Location)
		}
	}
	return nil
}

// checkShareable refuses to convert a private gallery that holds an encrypted version.
func (e *entry) checkShareable(row *gallery.Gallery) error {
	if old := e.Gallery(row.Ref); old == nil || !old.Sharing.Private() || row.Sharing.Private() {
		return nil
	}
	for _, image := range e.Images(row.Ref) {
		for _, v := range e.Versions(image.Ref) {
			if v.Encrypted() {
				return fail(gallery.ErrNotAllowed, row.Ref.String(),
					"a shared gallery cannot hold encrypted versions; delete %s or share another gallery", v.Ref)
			}
		}
	}
	return nil
}

// checkPublishable checks a version against its gallery's sharing and the restricted regions. old may be nil.
func (e *entry) checkPublishable(row, old *gallery.ImageVersion) error {
	if g := e.Gallery(row.Ref.GalleryRef); g != nil && !g.Sharing.Private() && row.Encrypted() {
		return fail(gallery.ErrNotAllowed, row.Ref.String(),
			"a shared gallery cannot hold encrypted versions; use a private gallery or reset this one's sharing")
	}
	for _, t := range row.Publishing.TargetRegions {
		if old != nil {
			if _, kept := old.Publishing.Target(t.Region); kept {
				continue
			}
		}
		if err := e.checkRegionAccess(row.Ref.Subscription, t.Region); err != nil {
			return err
		}
	}
	if old == nil {
		return e.checkRegionAccess(row.Ref.Subscription, row.Location)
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
