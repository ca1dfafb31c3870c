package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// fillDataDisks checks the data disks of a new managed image.
func fillDataDisks(view *state.View, row *gallery.Snapshot) error {
	row.DataDisks = slices.Clone(row.DataDisks)
	for i, data := range row.DataDisks {
		d := view.Disk(data.Disk)
		if d == nil || d.Domain != row.Domain() || d.Kind != gallery.ContentDisk {
			return invalid("", "properties.storageProfile.dataDisks", "the source of LUN %d does not exist", data.LUN)
		}
		row.DataDisks[i].SizeBytes = d.Size
	}
	return nil
}

// missingDisks returns the disks that have no complete replica in the resource's region.
func missingDisks(view *state.View, s *gallery.Snapshot) []gallery.VersionDisk {
	return slices.DeleteFunc(s.Disks(), func(d gallery.VersionDisk) bool { return completeIn(view, d.Disk, s.Location) })
}

// startStaging initializes a new managed disk that has no source.
func startStaging(row *gallery.Snapshot) {
	row.Staging = &gallery.Staging{Size: row.Staging.Size, Upload: row.Staging.Upload}
	row.Size, row.Import, row.State = row.Staging.Size, nil, gallery.SnapshotSucceeded
	if !row.Staging.Upload {
		row.Import, row.State = &gallery.Import{ID: gallery.ImportID(row.UniqueID)}, gallery.SnapshotCreating
	}
}

// admitAccessLevel checks an access grant against the state of a managed disk. A write grant activates the upload.
// After a failed import, it reopens the upload and keeps the uploaded pages.
func admitAccessLevel(view *state.View, row *gallery.Snapshot, c *command.SnapshotGrant) error {
	switch write := c.WriteTo != ""; {
	case !write && !row.AwaitsUpload():
		return nil
	case !write:
		return fail(gallery.ErrNotAllowed, "", "the upload is not finished; grant Write access, upload a VHD, then revoke access")
	case !row.AwaitsUpload() || row.Importing():
		return fail(gallery.ErrNotAllowed, "", "Write access needs a disk in the state ReadyToUpload or ActiveUpload; create a new disk for upload")
	}
	staging := *row.Staging
	if staging.Node == "" {
		staging.Node = c.WriteTo
	}
	if checkNodeInRegion(view, staging.Node, row.Location) != nil {
		return fail(gallery.ErrConflict, "", "the node that held the uploaded pages was removed; delete the disk and upload again")
	}
	staging.Import = gallery.ImportID(c.Access)
	row.Staging, row.Import, row.State = &staging, nil, gallery.SnapshotSucceeded
	return nil
}

// finishUpload starts the import of the uploaded pages once no write access is left. The operation waits for it.
func finishUpload(e *entry, row *gallery.Snapshot) {
	if !row.AwaitsUpload() || len(row.Access) > 0 {
		return
	}
	if staging := *row.Staging; staging.Import != "" {
		row.Import, row.State = &gallery.Import{ID: staging.Import}, gallery.SnapshotCreating
		staging.Import = ""
		row.Staging = &staging
	}
	if row.Importing() {
		row.Operation = e.waitForSnapshot(row)
	}
}
