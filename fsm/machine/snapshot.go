package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

const creationField = "properties.creationData"

func snapshotPut(e *entry, c *command.SnapshotPut) (*gallery.Snapshot, error) {
	row := c.Snapshot
	name := row.Ref.String()
	old := e.Snapshot(row.Ref)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := checkPrecondition(c.If, name, etag); err != nil {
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
		return nil, withResource(err, name)
	}
	row.Operation = e.operationID()
	if row.State == gallery.SnapshotCreating {
		e.waitForSnapshot(&row)
	}
	row.ETag, row.Updated, row.UpdatedBy = e.Index(), e.Now(), e.Principal
	state.Put(e.Tx, &row)
	if old == nil {
		for _, d := range row.Disks() {
			planDisk(e.Tx, d.Disk)
		}
	}
	return e.Snapshot(row.Ref), nil // read it again, since planning may have failed it
}

// prepareNewSnapshot checks a new snapshot and fills in the fields that apply sets.
func prepareNewSnapshot(e *entry, row *gallery.Snapshot) error {
	s := e.Subscription(row.Ref.Subscription)
	if s == nil {
		return notFound("subscription", row.Ref.Subscription)
	}
	if s.Tenant != row.Tenant {
		return invalid("", "tenant", "must match the subscription's, %s", s.Tenant)
	}
	if e.Region(row.Location) == nil {
		return invalid("", "location", "no region %q in this cluster", row.Location)
	}
	if _, err := gallery.Slots(row.Target(), storesOf(e.View, row.Location)); err != nil {
		return invalid("", "location", "region %q has no standard store for it", row.Location)
	}
	g, err := ensureGroup(e, row.Ref.GroupRef, row.Location, row.Ref.String())
	if err != nil {
		return err
	}
	if e.lateRefusal != nil {
		return e.lateRefusal
	}
	row.Ref.GroupRef = g.Ref
	row.Size, row.Access = 0, nil
	row.Created, row.CreatedBy = e.Now(), e.Principal
	if row.Staging != nil {
		startStaging(row)
		return nil
	}
	if err := fillDataDisks(e.View, row); err != nil {
		return err
	}
	if row.Import != nil {
		row.Import, row.State = untriedImport(row.Import), gallery.SnapshotCreating
		return checkImport(e.View, row.Import, gallery.ContentDisk, creationField)
	}
	row.State = gallery.SnapshotCreating
	d := e.Disk(row.Disk)
	if d == nil || d.Domain != row.Domain() || d.Kind != gallery.ContentDisk {
		return invalid("", creationField, "no disk %s", row.Disk)
	}
	if len(missingDisks(e.View, row)) == 0 {
		row.State = gallery.SnapshotSucceeded
	}
	row.Size = d.Size
	return nil
}

// completeIn reports whether a region has a complete replica of a disk.
func completeIn(view *state.View, disk gallery.DiskID, at gallery.RegionName) bool {
	return slices.ContainsFunc(view.ReplicasOfDisk(disk), func(r *gallery.Replica) bool { return r.Key.Region == at && r.Whole() })
}

// settleSnapshot marks a snapshot as succeeded once its replicas are complete, or as failed if one has failed
// permanently. A snapshot that has succeeded keeps that state, and a later loss shows only in the replica's state.
func settleSnapshot(tx *state.Tx, s *gallery.Snapshot) {
	if s.State == gallery.SnapshotSucceeded || s.Disk == "" {
		return
	}
	row := *s
	missing := missingDisks(tx.View, s)
	if len(missing) == 0 && len(s.Pending) > 0 { // the import of a pending disk can run now
		if s.State == gallery.SnapshotFailed && !s.Import.Failed() {
			row.State = gallery.SnapshotCreating
			state.Put(tx, &row)
		}
		return
	}
	if len(missing) == 0 {
		row.State = gallery.SnapshotSucceeded
		state.Put(tx, &row)
		succeedOperations(tx, tx.OperationsOfSnapshot(row.Ref))
		return
	}
	r := tx.Replica(gallery.ReplicaKey{Disk: missing[0].Disk, Region: s.Location, Slot: gallery.FirstSlot(gallery.ClassStandard)})
	if r == nil || !failedPermanently(*r) {
		return
	}
	if s.State != gallery.SnapshotFailed {
		row.State = gallery.SnapshotFailed
		state.Put(tx, &row)
	}
	message, details := describeIncomplete([]gallery.RegionStatus{{Region: s.Location, State: r.State, Replicas: []gallery.Replica{*r}}})
	endOperations(tx, tx.OperationsOfSnapshot(row.Ref), func(o *gallery.Operation) { o.Fail(tx.Now(), gallery.CodeReplicationJobs, message, details...) })
}

// checkImport checks that the source of an import exists, if it is a disk in this cluster.
func checkImport(view *state.View, i *gallery.Import, kind gallery.ContentKind, field string) error {
	if i.Source == "" {
		return nil
	}
	if d := view.Disk(i.Source); d == nil || d.Kind != kind {
		return invalid("", field, "no such source")
	}
	return nil
}

// prepareSnapshotUpdate checks the update of a snapshot, and copies its disk, state and SAS grants from old.
func prepareSnapshotUpdate(view *state.View, row, old *gallery.Snapshot) error {
	if err := checkGroupNotDeleting(view, old.Ref.GroupRef); err != nil {
		return err
	}
	if row.Staging != nil {
		row.Import = nil // grants and revocations change it without changing the etag
	}
	row.Staging, row.DataDisks = old.Staging, old.DataDisks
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
	row.Import, row.State, row.Size, row.Access, row.UniqueID = old.Import, old.State, old.Size, old.Access, old.UniqueID
	if retriesImport(old.Import, given) {
		row.Import, row.State = untriedImport(given), gallery.SnapshotCreating
	}
	row.Ref, row.Created, row.CreatedBy = old.Ref, old.Created, old.CreatedBy
	return nil
}

// untriedImport returns a copy of an import without the failure of an earlier attempt.
func untriedImport(i *gallery.Import) *gallery.Import {
	c := *i
	c.Reason, c.Message = "", ""
	return &c
}

// retriesImport reports whether given is a retry of the failed import old: the same source with a new id.
func retriesImport(old, given *gallery.Import) bool {
	return old != nil && given != nil && old.Failed() && given.ID != old.ID && given.Same(old)
}

// importedDisk returns the disk of a completed upload, after checking that it has the domain, region and kind that an
// import needs.
func importedDisk(view *state.View, id gallery.UploadID, domain gallery.Domain, at gallery.RegionName,
	kind gallery.ContentKind) (*gallery.Disk, error) {
	u := view.Upload(id)
	if u == nil {
		return nil, notFound("upload", id)
	}
	if u.State != gallery.UploadCompleted {
		return nil, fail(gallery.ErrConflict, string(id), "the upload is %s", u.State)
	}
	d := view.Disk(u.Disk)
	if d == nil || d.Domain != domain || d.Kind != kind || u.Region != at {
		return nil, invalid(string(id), "upload", "it did not produce a matching %s in region %q", kind, at)
	}
	return d, nil
}

func staleImport(resource string, id gallery.ImportID) error {
	return fail(gallery.ErrStaleClaim, resource, "import %s is not running", id)
}

// importingSnapshot returns a snapshot if the import with the given id is running for it.
func importingSnapshot(view *state.View, ref gallery.SnapshotRef, id gallery.ImportID) (*gallery.Snapshot, error) {
	s := view.Snapshot(ref)
	if s == nil {
		return nil, notFound("snapshot", ref)
	}
	if !s.Importing() || s.Import.ID != id {
		return nil, staleImport(ref.String(), id)
	}
	return s, nil
}

func snapshotComplete(e *entry, c *command.SnapshotComplete) (*gallery.Snapshot, error) {
	s, err := importingSnapshot(e.View, c.Ref, c.Import)
	if err != nil {
		return nil, err
	}
	d, err := importedDisk(e.View, c.Upload, s.Domain(), s.Location, gallery.ContentDisk)
	if err != nil {
		return nil, err
	}
	if len(s.Pending) > 0 {
		completePendingDisk(e.Tx, s, d)
		return e.Snapshot(s.Ref), nil
	}
	row := *s
	row.Disk, row.Size, row.Import, row.Staging = d.ID, d.Size, nil, nil
	state.Put(e.Tx, &row)
	planDisk(e.Tx, d.ID)
	return e.Snapshot(row.Ref), nil
}

func snapshotFail(e *entry, c *command.SnapshotFail) (*gallery.Snapshot, error) {
	s, err := importingSnapshot(e.View, c.Ref, c.Import)
	if err != nil {
		return nil, err
	}
	row, i := *s, *s.Import
	i.Reason, i.Message = c.Reason, c.Message
	row.Import, row.State = &i, gallery.SnapshotFailed
	state.Put(e.Tx, &row)
	endOperations(e.Tx, e.OperationsOfSnapshot(row.Ref), func(o *gallery.Operation) {
		o.Fail(e.Now(), gallery.CodeImportFailed, importText(&i), gallery.OperationDetail{Code: string(i.Reason), Message: i.Message, Target: creationField})
	})
	return &row, nil
}

func snapshotDelete(e *entry, c *command.SnapshotDelete) (*none, error) {
	row := e.Snapshot(c.Ref)
	if row == nil {
		return nil, notFound("snapshot", c.Ref)
	}
	if err := checkPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	removeSnapshot(e.Tx, row)
	return nil, nil
}

// removeSnapshot deletes a snapshot, its role assignments and any disks that nothing else uses.
func removeSnapshot(tx *state.Tx, row *gallery.Snapshot) {
	if row.Import != nil {
		discardImports(tx, row.Ref.Subscription, row.Scope())
	}
	state.Delete(tx, row)
	for _, d := range row.Disks() {
		releaseDisk(tx, d.Disk)
	}
	failOperationsOfDeleted(tx, tx.OperationsOfSnapshot(row.Ref))
	dropAssignments(tx, row.Scope())
}

// changeAccess drops a snapshot's expired SAS grants, calls change and stores the result. The etag stays the same,
// because grants are not part of the resource that users write.
func changeAccess(tx *state.Tx, ref gallery.SnapshotRef, change func(*gallery.Snapshot) error) (*gallery.Snapshot, error) {
	s := tx.Snapshot(ref)
	if s == nil {
		return nil, notFound("snapshot", ref)
	}
	row := *s
	row.Access = slices.DeleteFunc(slices.Clone(s.Access), func(a gallery.Access) bool { return !tx.Now().Before(a.Expires) })
	if err := change(&row); err != nil {
		return nil, withResource(err, ref.String())
	}
	if len(row.Access) == 0 {
		row.Access = nil
	}
	state.Put(tx, &row)
	return &row, nil
}

func snapshotGrant(e *entry, c *command.SnapshotGrant) (*gallery.Snapshot, error) {
	return changeAccess(e.Tx, c.Ref, func(row *gallery.Snapshot) error {
		if err := admitAccessLevel(e.View, row, c); err != nil {
			return err
		}
		if row.State != gallery.SnapshotSucceeded {
			return fail(gallery.ErrConflict, "", "it is %s and has no data", row.State)
		}
		if slices.ContainsFunc(row.Access, func(a gallery.Access) bool { return a.ID == c.Access }) {
			return fail(gallery.ErrConflict, "", "a SAS URL with this id already exists")
		}
		if len(row.Access) >= gallery.MaxAccess {
			return fail(gallery.ErrQuota, "", "it has the maximum of %d active SAS URLs; revoke them first", gallery.MaxAccess)
		}
		row.Access = append(row.Access, gallery.Access{ID: c.Access, Expires: e.Now().Add(c.Life)})
		return nil
	})
}

func snapshotRevoke(e *entry, c *command.SnapshotRevoke) (*gallery.Snapshot, error) {
	return changeAccess(e.Tx, c.Ref, func(row *gallery.Snapshot) error {
		row.Access = slices.DeleteFunc(row.Access, func(a gallery.Access) bool { return c.Access == "" || a.ID == c.Access })
		finishUpload(e, row)
		return nil
	})
}

// importingVersion returns a version and the position of its running import with the given id.
func importingVersion(view *state.View, ref gallery.VersionRef, id gallery.ImportID) (*gallery.ImageVersion, int, error) {
	v := view.Version(ref)
	if v == nil {
		return nil, 0, notFound("version", ref)
	}
	i := slices.IndexFunc(v.Imports, func(m gallery.DiskImport) bool { return m.ID == id && !m.Failed() })
	if i < 0 {
		return nil, 0, staleImport(ref.String(), id)
	}
	return v, i, nil
}

func versionImported(e *entry, c *command.VersionImported) (*gallery.ImageVersion, error) {
	return versionImportedDisks(e, &command.VersionImportedDisks{Ref: c.Ref, Import: c.Import, Uploads: []gallery.UploadID{c.Upload},
		BIOSOnly: c.BIOSOnly})
}

func versionImportedDisks(e *entry, c *command.VersionImportedDisks) (*gallery.ImageVersion, error) {
	v, i, err := importingVersion(e.View, c.Ref, c.Import)
	if err != nil {
		return nil, err
	}
	g := e.Gallery(v.Ref.GalleryRef)
	if g == nil {
		return nil, notFound("gallery", v.Ref.GalleryRef)
	}
	if len(c.Uploads) > 1 && !v.ImportsAllDisks() {
		return nil, fail(gallery.ErrConflict, c.Ref.String(), "an import with several disks must be the version's only source")
	}
	row := *v
	row.Disks, row.BIOSOnly = slices.Clone(v.Disks), v.BIOSOnly || c.BIOSOnly
	domain := e.DiskDomain(v, v.Imports[i].LUN, g.Domain())
	for n, upload := range c.Uploads {
		d, err := importedDisk(e.View, upload, domain, v.Location, v.Ref.Content())
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(row.Disks, func(x gallery.VersionDisk) bool { return x.Disk == d.ID }) {
			return nil, fail(gallery.ErrConflict, c.Ref.String(), "it has disk %s already", d.ID)
		}
		disk := gallery.VersionDisk{LUN: n - 1, Disk: d.ID}
		if n == 0 {
			disk.LUN, disk.HostCaching = v.Imports[i].LUN, v.Imports[i].HostCaching
		}
		if err := fillDisk(e.View, row.Ref, &disk, domain); err != nil {
			return nil, withResource(err, c.Ref.String())
		}
		row.Disks = append(row.Disks, disk)
	}
	row.Imports = slices.Delete(slices.Clone(v.Imports), i, i+1)
	slices.SortFunc(row.Disks, func(a, b gallery.VersionDisk) int { return a.LUN - b.LUN })
	if discardKnownBuild(e, v, &row) {
		return v, nil
	}
	putVersion(e.Tx, &row)
	return &row, nil
}

func versionImportFailed(e *entry, c *command.VersionImportFailed) (*gallery.ImageVersion, error) {
	v, i, err := importingVersion(e.View, c.Ref, c.Import)
	if err != nil {
		return nil, err
	}
	row := *v
	row.Imports = slices.Clone(v.Imports)
	row.Imports[i].Reason, row.Imports[i].Message = c.Reason, c.Message
	putVersion(e.Tx, &row)
	return &row, nil
}

// putVersion stores a version, plans its replicas and updates its mirror and its operations. A version gets replicas
// only once all its disks are imported.
func putVersion(tx *state.Tx, row *gallery.ImageVersion) {
	recordUsage(tx, tx.Version(row.Ref), row)
	if len(row.Imports) == 0 {
		row.Imports = nil
	}
	state.Put(tx, row)
	trackMirror(tx, row.Ref, row)
	for _, d := range row.Disks {
		planDiskForOne(tx, d.Disk)
	}
	updateVersionOperations(tx, row)
}

// checkImports checks the imports of a new version and clears their failure fields.
func checkImports(view *state.View, row *gallery.ImageVersion) error {
	row.Imports = slices.Clone(row.Imports)
	for i := range row.Imports {
		m := &row.Imports[i]
		m.Import = *untriedImport(&m.Import)
		if err := checkImport(view, &m.Import, row.Ref.Content(), row.Ref.DiskField(m.LUN)); err != nil {
			return err
		}
		if slices.ContainsFunc(row.Imports[:i], func(x gallery.DiskImport) bool { return x.ID == m.ID }) {
			return invalid("", row.Ref.DiskField(m.LUN), "import %s is named twice", m.ID)
		}
	}
	return nil
}
