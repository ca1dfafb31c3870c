package machine

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
)

// The pending disks of a snapshot row are replaced one at a time, each by an import from the row's current disk. The
// row keeps that disk until the import completes, so the disk is replicated to the row's region and is safe from
// garbage collection.

// applyPendingDisks checks the pending disks of a put and starts, keeps or cancels their import. old is nil for a new row.
func applyPendingDisks(tx *state.Tx, row, old *gallery.Snapshot) error {
	var before []gallery.PendingDisk
	if old != nil {
		before = old.Pending
	}
	if slices.Equal(row.Pending, before) && (len(before) == 0 || row.State != gallery.SnapshotFailed) {
		return nil
	}
	for _, p := range row.Pending {
		if err := checkDiskSize(tx.View, row.Ref.Subscription, row.Location, p.GiB<<30); err != nil {
			return err
		}
	}
	if row.Disk == "" {
		return nil // the initial import must complete first
	}
	if slices.ContainsFunc(row.Access, func(a gallery.Access) bool { return row.Granted(a.ID, tx.Now()) }) {
		return fail(gallery.ErrNotAllowed, "", "the size cannot change while a SAS URL is active; revoke access first")
	}
	importNextDisk(tx, row)
	if row.Import == nil && len(missingDisks(tx.View, row)) == 0 {
		row.State = gallery.SnapshotSucceeded
		succeedOperations(tx, tx.OperationsOfSnapshot(row.Ref))
	}
	return nil
}

// importNextDisk drops the pending disks that need no work and starts the import of the first of the others.
func importNextDisk(tx *state.Tx, row *gallery.Snapshot) {
	var pending []gallery.PendingDisk
	row.Import, row.State = nil, gallery.SnapshotCreating
	for _, d := range row.Disks() {
		size := row.PendingGiB(d.LUN)
		if (d.SizeBytes+1<<30-1)>>30 >= size && !row.RepeatsDisk(d.LUN) {
			continue
		}
		pending = append(pending, gallery.PendingDisk{LUN: d.LUN, GiB: size})
		if row.Import == nil {
			id := sha256.Sum256(fmt.Appendf(nil, "%s %s %d %d", row.Scope(), d.Disk, size, tx.Index()))
			row.Import = &gallery.Import{Source: d.Disk,
				ID: gallery.ImportID(fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16]))}
		}
	}
	row.Pending = pending
}

// completePendingDisk gives a row with pending disks the result of its import.
func completePendingDisk(tx *state.Tx, s *gallery.Snapshot, d *gallery.Disk) {
	row := *s
	if s.Disk == "" || s.Pending[0].LUN == gallery.LUNOS {
		row.Disk, row.Size, row.Staging = d.ID, d.Size, nil
	} else {
		row.DataDisks = slices.Clone(s.DataDisks)
		i := slices.IndexFunc(row.DataDisks, func(x gallery.VersionDisk) bool { return x.LUN == s.Pending[0].LUN })
		row.DataDisks[i].Disk, row.DataDisks[i].SizeBytes = d.ID, d.Size
	}
	row.ETag = tx.Index() // a put that was based on the previous disk must fail its precondition
	importNextDisk(tx, &row)
	state.Put(tx, &row)
	if s.Disk != "" {
		releaseDisk(tx, s.Import.Source)
	}
	planDisk(tx, d.ID)
}
