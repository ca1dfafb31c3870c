package galleries

import (
	"cmp"
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/downloads"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/machine/internal/releases"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/machine/internal/uploads"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func softDeletePolicy(view *state.View, ref gallery.GalleryRef) gallery.SoftDeletePolicy {
	if g := view.Gallery(ref); g != nil && apply.Knows(view, feature.SoftDelete) {
		return g.SoftDeletePolicy()
	}
	return gallery.SoftDeletePolicy{}
}

// retainDeleted soft-deletes a version that is being deleted, if its gallery has soft delete on and all its disks are
// imported.
func retainDeleted(e *apply.Entry, row *gallery.ImageVersion) {
	if policy := softDeletePolicy(e.View, row.Ref.GalleryRef); policy.Enabled && len(row.Imports) == 0 {
		retainFor(e, row, policy.Retention())
	}
}

func retainFor(e *apply.Entry, row *gallery.ImageVersion, retention time.Duration) {
	state.Put(e.Tx, &gallery.DeletedVersion{Version: *row, Deleted: e.Now(), DeletedBy: e.Principal, Expires: e.Now().Add(retention)})
}

// resolveDeleted runs before a version is written. A restore moves the row back, so the rest of the write is an update.
// Any other write must not take the name of a soft-deleted version.
func resolveDeleted(tx *state.Tx, c *command.VersionPut) error {
	ref := c.Version.Ref
	deleted := tx.DeletedVersion(ref)
	switch {
	case c.Restore && (deleted == nil || !tx.Now().Before(deleted.Expires) && !apply.ExpiryHeld(tx.View)):
		return apply.NotFound("soft-deleted version", ref)
	case c.Restore:
		state.Put(tx, &deleted.Version)
		state.Delete(tx, deleted)
	case deleted != nil:
		return admission.NameReserved(ref, deleted)
	}
	return nil
}

func purgeVersion(tx *state.Tx, d *gallery.DeletedVersion) {
	recordUsage(tx, &d.Version, nil)
	rememberRemoved(tx, &d.Version)
	state.Delete(tx, d)
	downloads.DropDownloads(tx, d.Version.Ref)
	downloads.DropFeedDigests(tx, d.Version.Ref)
	releases.DropSignatures(tx, d.Version.Ref)
	releases.DropFromRollouts(tx, d.Version.Ref)
	downloads.DropBootHints(tx, d.Version.Ref)
	if tx.Revocation(d.Version.Ref) != nil { // it may have been soft-deleted under an older cluster version
		releases.PassRevocationToDisks(tx, &d.Version)
	}
	releases.SetRevocation(tx, d.Version.Ref, nil)
	for _, disk := range d.Version.Disks {
		replicas.ReleaseDisk(tx, disk.Disk)
	}
}

// checkNothingToRetain refuses to delete a definition, alone or with its group, while soft delete covers a version of it.
func checkNothingToRetain(view *state.View, ref gallery.ImageRef) error {
	if !softDeletePolicy(view, ref.GalleryRef).Enabled {
		return nil
	}
	if n := len(view.Versions(ref)) + len(view.DeletedVersionsOfImage(ref)); n > 0 {
		return apply.Fail(gallery.ErrInUse, ref.String(),
			"soft delete protects %d of its versions; delete and purge them, or turn off soft delete for the gallery", n)
	}
	return nil
}

func versionPurge(e *apply.Entry, c *command.VersionPurge) (*apply.None, error) {
	deleted := e.DeletedVersion(c.Ref)
	if deleted == nil || deleted.Version.Ref.Version != c.Ref.Version {
		return nil, apply.NotFound("soft-deleted version", c.Ref)
	}
	purgeVersion(e.Tx, deleted)
	return nil, nil
}

func expireDeletedVersions(e *apply.Entry, _ *command.ExpireDeletedVersions) (*command.Expired, error) {
	if apply.ExpiryHeld(e.View) {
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

// recordPurge logs a purge that is not the entry's own action.
func recordPurge(e *apply.Entry, ref gallery.VersionRef, caller, why string) {
	event := e.NewEvent(&command.VersionPurge{Ref: ref})
	event.Caller = caller
	event.Note = why
	apply.AppendEvent(e.Tx, *event)
}

// purgeWithParent purges a version whose definition or resource group is deleted.
func purgeWithParent(e *apply.Entry, d *gallery.DeletedVersion, caller, why string) {
	if e.Knows(feature.PurgeRight) {
		recordPurge(e, d.Version.Ref, caller, why)
	}
	purgeVersion(e.Tx, d)
}

func retentionApply(e *apply.Entry, c *command.RetentionApply) (*apply.None, error) {
	image := e.Image(c.Ref.ImageRef)
	old := e.Version(c.Ref)
	if image == nil || old == nil {
		return nil, apply.NotFound("version", c.Ref)
	}
	if apply.ExpiryHeld(e.View) {
		return nil, apply.Fail(gallery.ErrPrecondition, c.Ref.String(), "expiry is held")
	}
	if action, reason := e.Retention(image.Ref, image.Retention, e.Now()).Decide(old); action != c.Do {
		return nil, apply.Fail(gallery.ErrPrecondition, c.Ref.String(), "the retention policy now says %s: %s", action, reason)
	}
	if c.Do == gallery.RetentionDelete {
		return versionDelete(e, &command.VersionDelete{Ref: c.Ref})
	}
	row := *old
	row.Publishing.TargetRegions = slices.DeleteFunc(slices.Clone(old.Publishing.TargetRegions),
		func(t gallery.TargetRegion) bool { return t.Region != row.Location })
	row.Encryption = slices.DeleteFunc(slices.Clone(old.Encryption),
		func(x gallery.DiskEncryption) bool { return x.Region != row.Location })
	_, err := versionPut(e, &command.VersionPut{Version: row, AllowRemoval: true})
	return nil, err
}

// CheckGroupDeletable fails if a version in the group is protected by soft delete, or until its end of life.
func CheckGroupDeletable(tx *state.Tx, ref gallery.GroupRef) error {
	for _, g := range tx.GalleriesOfGroup(ref) {
		for _, i := range tx.Artifacts(g.Ref) {
			if err := checkNothingToRetain(tx.View, i.Ref); err != nil {
				return err
			}
			for _, v := range tx.Versions(i.Ref) {
				if err := checkVersionDeletable(tx, v); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func SweepGroup(e *apply.Entry, ref gallery.GroupRef, out *command.GroupDeleted) bool {
	for _, g := range e.GalleriesOfGroup(ref) {
		for _, i := range e.Artifacts(g.Ref) {
			for _, v := range e.Versions(i.Ref) {
				if !apply.CountDeletion(out) {
					return false
				}
				removeVersion(e, v, false)
			}
			for _, d := range e.DeletedVersionsOfImage(i.Ref) {
				if !apply.CountDeletion(out) {
					return false
				}
				purgeWithParent(e, d, e.Group(ref).UpdatedBy, "its resource group was deleted")
			}
			if !apply.CountDeletion(out) {
				return false
			}
			removeImage(e.Tx, i)
		}
		if !apply.CountDeletion(out) {
			return false
		}
		removeGallery(e.Tx, g)
	}
	return true
}

func versionDelete(e *apply.Entry, c *command.VersionDelete) (*apply.None, error) {
	row := e.Version(c.Ref)
	if row == nil {
		return nil, apply.NotFound("image version", c.Ref)
	}
	if err := apply.CheckPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	if err := checkVersionDeletable(e.Tx, row); err != nil {
		return nil, err
	}
	if err := releases.CheckNotOnChannel(e.View, row.Ref); err != nil {
		return nil, err
	}
	if c.FailedImport {
		return nil, discardFailedImport(e, row)
	}
	removeVersion(e, row, c.Purge)
	return nil, nil
}

func versionWithdraw(e *apply.Entry, c *command.VersionWithdraw) (*apply.None, error) {
	e.AddNote("soft-deleted by a takeover")
	row := e.Version(c.Ref)
	if row == nil {
		return nil, apply.NotFound("image version", c.Ref)
	}
	if len(row.Imports) > 0 {
		return nil, apply.Fail(gallery.ErrConflict, c.Ref.String(), "an unfinished import cannot be restored; use loggia version delete")
	}
	if c.LeaveChannels {
		releases.LeaveRecoveredChannels(e.Tx, row.Ref)
	}
	if err := cmp.Or(checkVersionDeletable(e.Tx, row), releases.CheckNotOnChannel(e.View, row.Ref)); err != nil {
		return nil, err
	}

	retention := gallery.SoftDeletePolicy{Days: gallery.WithdrawalDays}.Retention()
	if policy := softDeletePolicy(e.View, row.Ref.GalleryRef); policy.Enabled {
		retention = max(retention, policy.Retention())
	}
	recordUsage(e.Tx, row, nil)
	rememberRemoved(e.Tx, row)
	retainFor(e, row, retention)
	dropVersion(e, row)
	return nil, nil
}

// restoredAt returns the value of ImageVersion.Restored after a write. old may be nil.
func restoredAt(e *apply.Entry, c *command.VersionPut, old *gallery.ImageVersion) uint64 {
	switch {
	case old == nil:
		return 0
	case c.Restore && e.Knows(feature.FullTakeover) && !e.Cluster().Recovered.IsZero():
		return e.Index()
	}
	return old.Restored
}

// checkVersionDeletable refuses to delete a version that is protected until its end of life.
func checkVersionDeletable(tx *state.Tx, row *gallery.ImageVersion) error {
	kind := gallery.ErrNotAllowed
	if apply.Knows(tx.View, feature.Tenancy) {
		kind = gallery.ErrBlockedBeforeEOL
	}
	if end := row.Publishing.EndOfLife; row.Safety.BlockDeletionBeforeEndOfLife && tx.Now().Before(end) {
		return &gallery.Error{
			Kind:     kind,
			Resource: row.Ref.String(),
			Field:    "properties.safetyProfile.blockDeletionBeforeEndOfLife",
			Message:  "it cannot be deleted before its end of life on " + end.Format("2006-01-02T15:04:05Z"),
		}
	}
	return nil
}

// removeVersion deletes a version and everything that only it needed. purge bypasses soft delete.
func removeVersion(e *apply.Entry, row *gallery.ImageVersion, purge bool) {
	recordUsage(e.Tx, row, nil)
	rememberRemoved(e.Tx, row)
	if !purge {
		retainDeleted(e, row)
	} else if softDeletePolicy(e.View, row.Ref.GalleryRef).Enabled {
		recordPurge(e, row.Ref, e.Principal, "the deletion bypassed soft delete")
	}
	dropVersion(e, row)
}

// dropVersion deletes a version's row, and what its soft-deleted row does not need, if it has one.
func dropVersion(e *apply.Entry, row *gallery.ImageVersion) {
	dropVersionKeepingRoles(e, row)
	identity.DropAssignments(e.Tx, row.Scope())
}

// dropVersionKeepingRoles also spares the uploads of the disks in keep.
func dropVersionKeepingRoles(e *apply.Entry, row *gallery.ImageVersion, keep ...gallery.VersionDisk) {
	if len(row.Imports) > 0 {
		uploads.DiscardImports(e.Tx, row.Ref.Subscription, row.Scope(), keep...)
	}
	for _, u := range e.DownloadURLs(row.Ref) {
		state.Delete(e.Tx, u)
	}

	state.Delete(e.Tx, row)
	downloads.DropDownloads(e.Tx, row.Ref)
	releases.DropSignatures(e.Tx, row.Ref)
	downloads.DropBootHints(e.Tx, row.Ref)
	trackMirror(e.Tx, row.Ref, nil)
	releases.DropFromChannels(e.Tx, row.Ref)

	releases.PassRevocationToDisks(e.Tx, row)
	if e.DeletedVersion(row.Ref) == nil { // a soft-deleted version stays revoked
		releases.SetRevocation(e.Tx, row.Ref, nil)
	}

	for _, d := range row.Disks {
		replicas.ReleaseDisk(e.Tx, d.Disk)
	}
	downloads.DropFeedDigests(e.Tx, row.Ref)
	apply.FailOperationsOfDeleted(e.Tx, e.OperationsOfVersion(row.Ref))
}
