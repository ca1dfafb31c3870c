package command

import (
	"time"

	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindSnapshotPut          Kind = 190
	KindSnapshotDelete       Kind = 191
	KindSnapshotComplete     Kind = 192
	KindSnapshotFail         Kind = 193
	KindSnapshotGrant        Kind = 194
	KindSnapshotRevoke       Kind = 195
	KindVersionImported      Kind = 200
	KindVersionImportFailed  Kind = 201
	KindVersionImportedDisks Kind = 275
)

var snapshotDefs = []Def{
	declare[SnapshotPut, gallery.Snapshot]("snapshot.put", feature.Snapshots, byUser),
	declare[SnapshotDelete, noValue]("snapshot.delete", feature.Snapshots, byUser),
	declare[SnapshotComplete, gallery.Snapshot]("snapshot.complete", feature.Snapshots, byAnyNode),
	declare[SnapshotFail, gallery.Snapshot]("snapshot.fail", feature.Snapshots, byAnyNode),
	declare[SnapshotGrant, gallery.Snapshot]("snapshot.grantAccess", feature.Snapshots, byUser),
	declare[SnapshotRevoke, gallery.Snapshot]("snapshot.revokeAccess", feature.Snapshots, byUser),
	declare[VersionImported, gallery.ImageVersion]("version.imported", feature.Imports, byAnyNode),
	declare[VersionImportFailed, gallery.ImageVersion]("version.importFailed", feature.Imports, byAnyNode),
	declare[VersionImportedDisks, gallery.ImageVersion]("version.importedDisks", feature.MultiDiskImports, byAnyNode),
}

// SnapshotPut creates or updates a snapshot. A new snapshot names an existing disk of its domain, or an import that a
// node of its region will run. It is Creating until its region has a complete replica. An update keeps the disk and the
// import, except that a new import of the same source retries a failed one. Apply sets State, Size and Access. Its
// result is the *gallery.Snapshot.
type SnapshotPut struct {
	Snapshot gallery.Snapshot `cbor:"1,keyasint"`
	If       Precondition     `cbor:"2,keyasint,omitzero"`
}

// SnapshotDelete removes a snapshot, and its disk if nothing else uses it.
type SnapshotDelete struct {
	Ref gallery.SnapshotRef `cbor:"1,keyasint"`
	If  Precondition        `cbor:"2,keyasint,omitzero"`
}

// SnapshotComplete gives a snapshot the disk of a completed upload in its domain. It fails with ErrStaleClaim if Import
// is not the running import (D5). Its result is the *gallery.Snapshot.
type SnapshotComplete struct {
	Ref    gallery.SnapshotRef `cbor:"1,keyasint"`
	Import gallery.ImportID    `cbor:"2,keyasint"`
	Upload gallery.UploadID    `cbor:"3,keyasint"`
}

// SnapshotFail marks a snapshot's import as failed. It fails with ErrStaleClaim if Import is not the running import.
// Its result is the *gallery.Snapshot.
type SnapshotFail struct {
	Ref     gallery.SnapshotRef `cbor:"1,keyasint"`
	Import  gallery.ImportID    `cbor:"2,keyasint"`
	Reason  gallery.Reason      `cbor:"3,keyasint"`
	Message string              `cbor:"4,keyasint,omitempty"` // at most gallery.MaxLastError bytes
}

// SnapshotGrant records a SAS URL for a snapshot and removes the expired ones. It fails with ErrConflict while the
// snapshot has no data, and with ErrQuota above gallery.MaxAccess. Its result is the *gallery.Snapshot.
type SnapshotGrant struct {
	Ref    gallery.SnapshotRef `cbor:"1,keyasint"`
	Access gallery.AccessID    `cbor:"2,keyasint"`
	Life   time.Duration       `cbor:"3,keyasint"` // at most gallery.MaxLongAccessLife

	// WriteTo requests write access. It names the node that keeps the pages, unless an earlier grant chose one.
	WriteTo gallery.NodeID   `cbor:"4,keyasint,omitempty" since:"10"`
	Creator *gallery.Creator `cbor:"5,keyasint,omitempty" since:"20"`
}

// SnapshotRevoke revokes one SAS URL of a snapshot, or all of them if Access is empty. Its result is the
// *gallery.Snapshot.
type SnapshotRevoke struct {
	Ref    gallery.SnapshotRef `cbor:"1,keyasint"`
	Access gallery.AccessID    `cbor:"2,keyasint,omitempty"`
}

// VersionImported replaces an import of a version with the disk of a completed upload. Replication starts after the
// last import. It fails with ErrStaleClaim if the import is not running (D5). Its result is the *gallery.ImageVersion.
type VersionImported struct {
	Ref    gallery.VersionRef `cbor:"1,keyasint"`
	Import gallery.ImportID   `cbor:"2,keyasint"`
	Upload gallery.UploadID   `cbor:"3,keyasint"`

	BIOSOnly bool `cbor:"4,keyasint,omitempty" since:"13"` // as in gallery.ImageVersion

	Machine gallery.Machine `cbor:"5,keyasint,omitzero" since:"20"` // for a provisional definition
}

// VersionImportFailed marks an import of a version as failed. It fails with ErrStaleClaim if the import is not running.
// Its result is the *gallery.ImageVersion.
type VersionImportFailed struct {
	Ref     gallery.VersionRef `cbor:"1,keyasint"`
	Import  gallery.ImportID   `cbor:"2,keyasint"`
	Reason  gallery.Reason     `cbor:"3,keyasint"`
	Message string             `cbor:"4,keyasint,omitempty"`
}

func (*SnapshotPut) Kind() Kind         { return KindSnapshotPut }
func (*SnapshotDelete) Kind() Kind      { return KindSnapshotDelete }
func (*SnapshotComplete) Kind() Kind    { return KindSnapshotComplete }
func (*SnapshotFail) Kind() Kind        { return KindSnapshotFail }
func (*SnapshotGrant) Kind() Kind       { return KindSnapshotGrant }
func (*SnapshotRevoke) Kind() Kind      { return KindSnapshotRevoke }
func (*VersionImported) Kind() Kind     { return KindVersionImported }
func (*VersionImportFailed) Kind() Kind { return KindVersionImportFailed }

func (c *SnapshotPut) Check() error { return c.Snapshot.Validate() }

func (c *SnapshotDelete) Check() error { return c.Ref.Validate() }

func (c *SnapshotComplete) Check() error {
	return first(c.Ref.Validate(), checkID("import", c.Import), checkID("upload", c.Upload))
}

func (c *SnapshotFail) Check() error {
	return first(c.Ref.Validate(), checkID("import", c.Import), checkReason(c.Reason, c.Message))
}

func (c *SnapshotGrant) Check() error {
	return first(c.Ref.Validate(), checkID("access", c.Access), checkLease("life", c.Life, gallery.MaxLongAccessLife))
}

func (c *SnapshotRevoke) Check() error {
	if c.Access != "" {
		return first(c.Ref.Validate(), checkID("access", c.Access))
	}
	return c.Ref.Validate()
}

func (c *VersionImported) Check() error {
	return first(checkVersionRef(c.Ref), checkID("import", c.Import), checkID("upload", c.Upload))
}

func (c *VersionImportFailed) Check() error {
	return first(checkVersionRef(c.Ref), checkID("import", c.Import), checkReason(c.Reason, c.Message))
}

func (c *SnapshotPut) Action(Resolver) Action { return snapshotTarget(c.Snapshot.Ref).write() }

func (c *SnapshotDelete) Action(Resolver) Action { return snapshotTarget(c.Ref).delete() }

func (c *SnapshotGrant) Action(Resolver) Action {
	return snapshotTarget(c.Ref).action("beginGetAccess")
}

func (c *SnapshotRevoke) Action(Resolver) Action { return snapshotTarget(c.Ref).action("endGetAccess") }

// VersionImportedDisks is VersionImported for a file with several disks, such as an OVA. The import must
// be the version's only source. Its result is the *gallery.ImageVersion.
type VersionImportedDisks struct {
	Ref     gallery.VersionRef `cbor:"1,keyasint"`
	Import  gallery.ImportID   `cbor:"2,keyasint"`
	Uploads []gallery.UploadID `cbor:"3,keyasint"` // the OS disk, then the data disks from LUN 0

	BIOSOnly bool `cbor:"4,keyasint,omitempty" since:"13"` // as in gallery.ImageVersion

	Machine gallery.Machine `cbor:"5,keyasint,omitzero" since:"20"` // for a provisional definition
}

func (*VersionImportedDisks) Kind() Kind { return KindVersionImportedDisks }

func (c *VersionImportedDisks) Check() error {
	if n := len(c.Uploads); n < 2 || n-2 > gallery.MaxLUN {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "uploads", Message: "must be an OS disk and one data disk per LUN"}
	}
	err := first(checkVersionRef(c.Ref), checkID("import", c.Import))
	for _, id := range c.Uploads {
		err = first(err, checkID("uploads", id))
	}
	return err
}
