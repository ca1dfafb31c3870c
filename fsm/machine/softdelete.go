package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func (e *entry) softDeletePolicy(ref gallery.GalleryRef) gallery.SoftDeletePolicy {
	if g := e.Gallery(ref); g != nil && e.knows(feature.SoftDelete) {
		return g.SoftDeletePolicy()
	}
	return gallery.SoftDeletePolicy{}
}

// retainDeleted keeps a version that is being deleted, if its gallery asks for that and all its disks are imported.
func (e *entry) retainDeleted(row *gallery.ImageVersion) {
	if policy := e.softDeletePolicy(row.Ref.GalleryRef); policy.Enabled && len(row.Imports) == 0 {
		state.Put(e.Tx, &gallery.DeletedVersion{Version: *row, Deleted: e.Now(), DeletedBy: e.Principal,
			Expires: e.Now().Add(policy.Retention())})
	}
}

// resolveDeleted runs before a version is written. A restore moves the row back, so the rest of the write is an update.
// Any other write must not take the name of a soft-deleted version.
func (e *entry) resolveDeleted(c *command.VersionPut) error {
	ref := c.Version.Ref
	deleted := e.DeletedVersion(ref)
	switch {
	case c.Restore && (deleted == nil || !e.Now().Before(deleted.Expires) && !e.expiryHeld()):
		return notFound("soft-deleted version", ref)
	case c.Restore:
		state.Put(e.Tx, &deleted.Version)
		state.Delete(e.Tx, deleted)
	case deleted != nil:
		return nameReserved(ref, deleted)
	}
	return nil
}

func (e *entry) purgeVersion(d *gallery.DeletedVersion) {
	e.recordUsage(&d.Version, nil)
	e.rememberRemoved(&d.Version)
	state.Delete(e.Tx, d)
	e.dropDownloads(d.Version.Ref)
	e.dropFeedDigests(d.Version.Ref)
	e.dropSignatures(d.Version.Ref)
	if e.Revocation(d.Version.Ref) != nil { // it may have been soft-deleted under an older cluster version
		e.passRevocationToDisks(&d.Version)
	}
	e.setRevocation(d.Version.Ref, nil)
	for _, disk := range d.Version.Disks {
		e.release(disk.Disk)
	}
}

// checkNothingToRetain refuses to delete a definition, alone or with its group, while soft delete covers a version of it.
func (e *entry) checkNothingToRetain(ref gallery.ImageRef) error {
	if !e.softDeletePolicy(ref.GalleryRef).Enabled {
		return nil
	}
	if n := len(e.Versions(ref)) + len(e.DeletedVersionsOfImage(ref)); n > 0 {
		return fail(gallery.ErrInUse, ref.String(),
			"soft delete protects %d of its versions; delete and purge them, or turn off soft delete for the gallery", n)
	}
	return nil
}

func versionPurge(e *entry, c *command.VersionPurge) (*none, error) {
	deleted := e.DeletedVersion(c.Ref)
	if deleted == nil || deleted.Version.Ref.Version != c.Ref.Version {
		return nil, notFound("soft-deleted version", c.Ref)
	}
	e.purgeVersion(deleted)
	return nil, nil
}

func expireDeletedVersions(e *entry, _ *command.ExpireDeletedVersions) (*command.Expired, error) {
	if e.expiryHeld() {
		return &command.Expired{}, nil
	}
	due := e.ExpiredVersions(e.Now())
	out := &command.Expired{Count: min(len(due), command.MaxExpired), More: len(due) > command.MaxExpired}
	for _, d := range due[:out.Count] {
		e.recordPurge(d.Version.Ref, e.Principal, "the retention period ended")
		e.purgeVersion(d)
	}
	return out, nil
}
