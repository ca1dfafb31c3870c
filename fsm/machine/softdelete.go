package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func softDeletePolicy(view *state.View, ref gallery.GalleryRef) gallery.SoftDeletePolicy {
	if g := view.Gallery(ref); g != nil && knows(view, feature.SoftDelete) {
		return g.SoftDeletePolicy()
	}
	return gallery.SoftDeletePolicy{}
}

// retainDeleted soft-deletes a version that is being deleted, if its gallery has soft delete on and all its disks are
// imported.
func retainDeleted(e *entry, row *gallery.ImageVersion) {
	if policy := softDeletePolicy(e.View, row.Ref.GalleryRef); policy.Enabled && len(row.Imports) == 0 {
		state.Put(e.Tx, &gallery.DeletedVersion{Version: *row, Deleted: e.Now(), DeletedBy: e.Principal,
			Expires: e.Now().Add(policy.Retention())})
	}
}

// resolveDeleted runs before a version is written. A restore moves the row back, so the rest of the write is an update.
// Any other write must not take the name of a soft-deleted version.
func resolveDeleted(tx *state.Tx, c *command.VersionPut) error {
	ref := c.Version.Ref
	deleted := tx.DeletedVersion(ref)
	switch {
	case c.Restore && (deleted == nil || !tx.Now().Before(deleted.Expires) && !expiryHeld(tx.View)):
		return notFound("soft-deleted version", ref)
	case c.Restore:
		state.Put(tx, &deleted.Version)
		state.Delete(tx, deleted)
	case deleted != nil:
		return nameReserved(ref, deleted)
	}
	return nil
}

func purgeVersion(tx *state.Tx, d *gallery.DeletedVersion) {
	recordUsage(tx, &d.Version, nil)
	rememberRemoved(tx, &d.Version)
	state.Delete(tx, d)
	dropDownloads(tx, d.Version.Ref)
	dropFeedDigests(tx, d.Version.Ref)
	dropSignatures(tx, d.Version.Ref)
	dropBootHints(tx, d.Version.Ref)
	if tx.Revocation(d.Version.Ref) != nil { // it may have been soft-deleted under an older cluster version
		passRevocationToDisks(tx, &d.Version)
	}
	setRevocation(tx, d.Version.Ref, nil)
	for _, disk := range d.Version.Disks {
		releaseDisk(tx, disk.Disk)
	}
}

// checkNothingToRetain refuses to delete a definition, alone or with its group, while soft delete covers a version of it.
func checkNothingToRetain(view *state.View, ref gallery.ImageRef) error {
	if !softDeletePolicy(view, ref.GalleryRef).Enabled {
		return nil
	}
	if n := len(view.Versions(ref)) + len(view.DeletedVersionsOfImage(ref)); n > 0 {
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
	purgeVersion(e.Tx, deleted)
	return nil, nil
}

func expireDeletedVersions(e *entry, _ *command.ExpireDeletedVersions) (*command.Expired, error) {
	if expiryHeld(e.View) {
		return &command.Expired{}, nil
	}
	due := e.ExpiredVersions(e.Now())
	out := &command.Expired{Count: min(len(due), command.MaxExpired), More: len(due) > command.MaxExpired}
	for _, d := range due[:out.Count] {
		recordPurge(e, d.Version.Ref, e.Principal, "the retention period ended")
		purgeVersion(e.Tx, d)
	}
	return out, nil
}
