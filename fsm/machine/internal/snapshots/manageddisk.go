package snapshots

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/state"
	"loggia/gallery"
)

// fillDataDisks checks the data disks of a new managed image.
func fillDataDisks(view *state.View, row *gallery.Snapshot) error {
	row.DataDisks = slices.Clone(row.DataDisks)
	for i, data := range row.DataDisks {
		d := view.Disk(data.Disk)
		if d == nil || d.Domain != row.Domain() || d.Kind != gallery.ContentDisk {
			return apply.Invalid("", "properties.storageProfile.dataDisks", "the source of LUN %d does not exist", data.LUN)
		}
		row.DataDisks[i].SizeBytes = d.Size
	}
	return nil
}

// startStaging initializes a new managed disk that has no source.
func startStaging(row *gallery.Snapshot) {
	row.Staging = &gallery.Staging{Size: row.Staging.Size, Upload: row.Staging.Upload}
	row.Size = row.Staging.Size
	row.Import = nil
	row.State = gallery.SnapshotSucceeded
	if !row.Staging.Upload {
		row.Import = &gallery.Import{ID: gallery.ImportID(row.UniqueID)}
		row.State = gallery.SnapshotCreating
	}
}

// admitAccessLevel checks an access grant against the state of a managed disk. A write grant activates the upload.
// After a failed import, it reopens the upload and keeps the uploaded pages.
func admitAccessLevel(view *state.View, row *gallery.Snapshot, c *command.SnapshotGrant) error {
	switch write := c.WriteTo != ""; {
	case !write && !row.AwaitsUpload():
		return nil
	case !write:
		return apply.Fail(gallery.ErrNotAllowed, "", "the upload is not finished; grant Write access, upload a VHD, then revoke access")
	case !row.AwaitsUpload() || row.Importing():
		return apply.Fail(gallery.ErrNotAllowed, "",
			"Write access needs a disk in the state ReadyToUpload or ActiveUpload; create a new disk for upload")
	}
	staging := *row.Staging
	if staging.Node == "" {
		staging.Node = c.WriteTo
	}
	if apply.CheckNodeInRegion(view, staging.Node, row.Location) != nil {
		return apply.Fail(gallery.ErrConflict, "", "the node that held the uploaded pages was removed; delete the disk and upload again")
	}
	staging.Import = gallery.ImportID(c.Access)
	row.Staging = &staging
	row.Import = nil
	row.State = gallery.SnapshotSucceeded
	return nil
}

// finishUpload starts the import of the uploaded pages once no write access is left. The operation waits for it.
func finishUpload(e *apply.Entry, row *gallery.Snapshot) {
	if !row.AwaitsUpload() || len(row.Access) > 0 {
		return
	}
	if staging := *row.Staging; staging.Import != "" {
		row.Import = &gallery.Import{ID: staging.Import}
		row.State = gallery.SnapshotCreating
		staging.Import = ""
		row.Staging = &staging
	}
	if row.Importing() {
		row.Operation = e.WaitForSnapshot(row)
	}
}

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
		if err := admission.CheckDiskSize(tx.View, row.Ref.Subscription, row.Location, p.GiB<<30); err != nil {
			return err
		}
	}
	if row.Disk == "" {
		return nil // the initial import must complete first
	}
	if slices.ContainsFunc(row.Access, func(a gallery.Access) bool { return row.Granted(a.ID, tx.Now()) }) {
		return apply.Fail(gallery.ErrNotAllowed, "", "the size cannot change while a SAS URL is active; revoke access first")
	}
	importNextDisk(tx, row)
	if row.Import == nil && len(replicas.MissingDisks(tx.View, row)) == 0 {
		row.State = gallery.SnapshotSucceeded
		apply.SucceedOperations(tx, tx.OperationsOfSnapshot(row.Ref))
	}
	return nil
}

// importNextDisk drops the pending disks that need no work and starts the import of the first of the others.
func importNextDisk(tx *state.Tx, row *gallery.Snapshot) {
	var pending []gallery.PendingDisk
	row.Import = nil
	row.State = gallery.SnapshotCreating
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
		row.Disk = d.ID
		row.Size = d.Size
		row.Staging = nil
	} else {
		row.DataDisks = slices.Clone(s.DataDisks)
		i := slices.IndexFunc(row.DataDisks, func(x gallery.VersionDisk) bool { return x.LUN == s.Pending[0].LUN })
		row.DataDisks[i].Disk = d.ID
		row.DataDisks[i].SizeBytes = d.Size
	}
	row.ETag = tx.Index() // a put that was based on the previous disk must fail its precondition
	importNextDisk(tx, &row)
	state.Put(tx, &row)
	if s.Disk != "" {
		replicas.ReleaseDisk(tx, s.Import.Source)
	}
	replicas.PlanDisk(tx, d.ID)
}
