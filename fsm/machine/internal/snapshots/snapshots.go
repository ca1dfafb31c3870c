// Package snapshots applies the commands of snapshots, managed disks and managed images.
package snapshots

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/machine/internal/uploads"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(snapshotPut),
	apply.Handle(snapshotComplete),
	apply.Handle(snapshotFail),
	apply.Handle(snapshotDelete),
	apply.Handle(snapshotGrant),
	apply.Handle(snapshotRevoke),
}

const creationField = "properties.creationData"

func snapshotPut(e *apply.Entry, c *command.SnapshotPut) (*gallery.Snapshot, error) {
	row := c.Snapshot
	name := row.Ref.String()
	old := e.Snapshot(row.Ref)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}

	var err error
	if old != nil {
		err = prepareSnapshotUpdate(e.View, &row, old)
	} else {
		err = prepareNewSnapshot(e, &row)
	}
	if err == nil {
		err = applyPendingDisks(e.Tx, &row, old)
	}
	if err != nil {
		return nil, apply.WithResource(err, name)
	}

	row.Operation = e.OperationID()
	if row.State == gallery.SnapshotCreating {
		e.WaitForSnapshot(&row)
	}
	row.ETag = e.Index()
	row.Updated = e.Now()
	row.UpdatedBy = e.Principal
	state.Put(e.Tx, &row)

	if old == nil {
		for _, d := range row.Disks() {
			replicas.PlanDisk(e.Tx, d.Disk)
		}
	}
	return e.Snapshot(row.Ref), nil // read it again, since planning may have failed it
}

// prepareNewSnapshot checks a new snapshot and fills in the fields that apply sets.
func prepareNewSnapshot(e *apply.Entry, row *gallery.Snapshot) error {
	s := e.Subscription(row.Ref.Subscription)
	if s == nil {
		return apply.NotFound("subscription", row.Ref.Subscription)
	}
	if s.Tenant != row.Tenant {
		return apply.Invalid("", "tenant", "must match the subscription's, %s", s.Tenant)
	}
	if e.Region(row.Location) == nil {
		return apply.Invalid("", "location", "no region %q in this cluster", row.Location)
	}
	if _, err := gallery.Slots(row.Target(), replicas.StoresOf(e.View, row.Location)); err != nil {
		return apply.Invalid("", "location", "region %q has no standard store for it", row.Location)
	}

	g, err := apply.EnsureGroup(e, row.Ref.GroupRef, row.Location, row.Ref.String())
	if err != nil {
		return err
	}
	if e.LateRefusal != nil {
		return e.LateRefusal
	}

	row.Ref.GroupRef = g.Ref
	row.Size = 0
	row.Access = nil
	row.Created = e.Now()
	row.CreatedBy = e.Principal

	if row.Staging != nil {
		startStaging(row)
		return nil
	}

	if err := fillDataDisks(e.View, row); err != nil {
		return err
	}
	if row.Import != nil {
		row.Import = uploads.UntriedImport(row.Import)
		row.State = gallery.SnapshotCreating
		return uploads.CheckImport(e.View, row.Import, gallery.ContentDisk, creationField)
	}

	row.State = gallery.SnapshotCreating
	d := e.Disk(row.Disk)
	if d == nil || d.Domain != row.Domain() || d.Kind != gallery.ContentDisk {
		return apply.Invalid("", creationField, "no disk %s", row.Disk)
	}
	if len(replicas.MissingDisks(e.View, row)) == 0 {
		row.State = gallery.SnapshotSucceeded
	}
	row.Size = d.Size
	return nil
}

// prepareSnapshotUpdate checks the update of a snapshot, and copies its disk, state and SAS grants from old.
func prepareSnapshotUpdate(view *state.View, row, old *gallery.Snapshot) error {
	if err := apply.CheckGroupNotDeleting(view, old.Ref.GroupRef); err != nil {
		return err
	}

	if row.Staging != nil {
		row.Import = nil // grants and revocations change it without changing the etag
	}
	row.Staging = old.Staging
	row.DataDisks = old.DataDisks
	given := row.Import
	if row.Disk == "" {
		row.Disk = old.Disk
	}
	if row.Import == nil || old.Import == nil && old.Disk != "" {
		row.Import = old.Import
	}

	if err := row.CheckUpdate(old); err != nil {
		return err
	}

	row.Import = old.Import
	row.State = old.State
	row.Size = old.Size
	row.Access = old.Access
	row.UniqueID = old.UniqueID
	if uploads.RetriesImport(old.Import, given) {
		row.Import = uploads.UntriedImport(given)
		row.State = gallery.SnapshotCreating
	}
	row.Ref = old.Ref
	row.Created = old.Created
	row.CreatedBy = old.CreatedBy
	return nil
}

// importingSnapshot returns a snapshot if the import with the given id is running for it.
func importingSnapshot(view *state.View, ref gallery.SnapshotRef, id gallery.ImportID) (*gallery.Snapshot, error) {
	s := view.Snapshot(ref)
	if s == nil {
		return nil, apply.NotFound("snapshot", ref)
	}
	if !s.Importing() || s.Import.ID != id {
		return nil, uploads.StaleImport(ref.String(), id)
	}
	return s, nil
}

func snapshotComplete(e *apply.Entry, c *command.SnapshotComplete) (*gallery.Snapshot, error) {
	s, err := importingSnapshot(e.View, c.Ref, c.Import)
	if err != nil {
		return nil, err
	}
	d, err := uploads.ImportedDisk(e.View, c.Upload, s.Domain(), s.Location, gallery.ContentDisk)
	if err != nil {
		return nil, err
	}
	if len(s.Pending) > 0 {
		completePendingDisk(e.Tx, s, d)
		return e.Snapshot(s.Ref), nil
	}
	row := *s
	row.Disk = d.ID
	row.Size = d.Size
	row.Import = nil
	row.Staging = nil
	state.Put(e.Tx, &row)
	replicas.PlanDisk(e.Tx, d.ID)
	return e.Snapshot(row.Ref), nil
}

func snapshotFail(e *apply.Entry, c *command.SnapshotFail) (*gallery.Snapshot, error) {
	s, err := importingSnapshot(e.View, c.Ref, c.Import)
	if err != nil {
		return nil, err
	}
	row := *s
	i := *s.Import
	i.Reason = c.Reason
	i.Message = c.Message
	row.Import = &i
	row.State = gallery.SnapshotFailed
	state.Put(e.Tx, &row)
	apply.EndOperations(e.Tx, e.OperationsOfSnapshot(row.Ref), func(o *gallery.Operation) {
		o.Fail(e.Now(), gallery.CodeImportFailed, replicas.ImportText(&i),
			gallery.OperationDetail{Code: string(i.Reason), Message: i.Message, Target: creationField})
	})
	return &row, nil
}

func snapshotDelete(e *apply.Entry, c *command.SnapshotDelete) (*apply.None, error) {
	row := e.Snapshot(c.Ref)
	if row == nil {
		return nil, apply.NotFound("snapshot", c.Ref)
	}
	if err := apply.CheckPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	removeSnapshot(e.Tx, row)
	return nil, nil
}

// removeSnapshot deletes a snapshot, its role assignments and any disks that nothing else uses.
func removeSnapshot(tx *state.Tx, row *gallery.Snapshot) {
	if row.Import != nil {
		uploads.DiscardImports(tx, row.Ref.Subscription, row.Scope())
	}
	state.Delete(tx, row)
	for _, d := range row.Disks() {
		replicas.ReleaseDisk(tx, d.Disk)
	}
	apply.FailOperationsOfDeleted(tx, tx.OperationsOfSnapshot(row.Ref))
	identity.DropAssignments(tx, row.Scope())
}

// changeAccess drops a snapshot's expired SAS grants, calls change and stores the result. The etag stays the same,
// because grants are not part of the resource that users write.
func changeAccess(tx *state.Tx, ref gallery.SnapshotRef, change func(*gallery.Snapshot) error) (*gallery.Snapshot, error) {
	s := tx.Snapshot(ref)
	if s == nil {
		return nil, apply.NotFound("snapshot", ref)
	}
	row := *s
	row.Access = slices.DeleteFunc(slices.Clone(s.Access), func(a gallery.Access) bool { return !tx.Now().Before(a.Expires) })
	if err := change(&row); err != nil {
		return nil, apply.WithResource(err, ref.String())
	}
	if len(row.Access) == 0 {
		row.Access = nil
	}
	state.Put(tx, &row)
	return &row, nil
}

func snapshotGrant(e *apply.Entry, c *command.SnapshotGrant) (*gallery.Snapshot, error) {
	return changeAccess(e.Tx, c.Ref, func(row *gallery.Snapshot) error {
		if err := admitAccessLevel(e.View, row, c); err != nil {
			return err
		}
		if row.State != gallery.SnapshotSucceeded {
			return apply.Fail(gallery.ErrConflict, "", "it is %s and has no data", row.State)
		}
		if slices.ContainsFunc(row.Access, func(a gallery.Access) bool { return a.ID == c.Access }) {
			return apply.Fail(gallery.ErrConflict, "", "a SAS URL with this id already exists")
		}
		if len(row.Access) >= gallery.MaxAccess {
			return apply.Fail(gallery.ErrQuota, "", "it has the maximum of %d active SAS URLs; revoke them first", gallery.MaxAccess)
		}
		row.Access = append(row.Access, gallery.Access{ID: c.Access, Expires: e.Now().Add(c.Life), Creator: c.Creator})
		return nil
	})
}

func snapshotRevoke(e *apply.Entry, c *command.SnapshotRevoke) (*gallery.Snapshot, error) {
	return changeAccess(e.Tx, c.Ref, func(row *gallery.Snapshot) error {
		row.Access = slices.DeleteFunc(row.Access, func(a gallery.Access) bool { return c.Access == "" || a.ID == c.Access })
		finishUpload(e, row)
		return nil
	})
}

func SweepGroup(tx *state.Tx, ref gallery.GroupRef, out *command.GroupDeleted) bool {
	for _, s := range tx.Snapshots(ref) {
		if !apply.CountDeletion(out) {
			return false
		}
		removeSnapshot(tx, s)
	}
	return true
}
