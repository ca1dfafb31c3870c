package gallery

import (
	"slices"
	"strings"
	"time"

	"loggia/internal/checksum"
)

// SnapshotName is a snapshot's name in its original case. It is unique in its resource group, ignoring case.
type SnapshotName string

const ruleSnapshot = "must be 1 to 80 letters, digits, '.', '_' and '-', starting with a letter or digit and not ending with '.' or '-'"

// Fold returns the name in lowercase, for keys and comparisons.
func (n SnapshotName) Fold() SnapshotName { return SnapshotName(strings.ToLower(string(n))) }

// ParseSnapshotName checks a snapshot's name and keeps its case.
func ParseSnapshotName(s string) (SnapshotName, error) {
	if !validSnapshot(s) {
		return "", invalid("name", ruleSnapshot)
	}
	return SnapshotName(s), nil
}

func validSnapshot(s string) bool {
	return madeOf(s, MaxName, "._-") && isAlnum(s[0]) && (isAlnum(s[len(s)-1]) || s[len(s)-1] == '_')
}

// SnapshotRef names a snapshot. Compare refs only after Fold.
type SnapshotRef struct {
	GroupRef
	Name SnapshotName `cbor:"3,keyasint"`
	Kind SnapshotKind `cbor:"4,keyasint,omitempty" since:"10"`
}

// Fold returns the ref in lowercase, for keys and comparisons.
func (r SnapshotRef) Fold() SnapshotRef { return SnapshotRef{r.GroupRef.Fold(), r.Name.Fold(), r.Kind} }

// String returns group/snapshot.
func (r SnapshotRef) String() string { return string(r.Group) + "/" + string(r.Name) }

// Validate checks the rules that do not depend on other rows.
func (r SnapshotRef) Validate() error {
	var f faults
	f.group(r.GroupRef)
	f.unless(validSnapshot(string(r.Name)), "name", ruleSnapshot)
	return f.err()
}

// Import is the source of a pending disk: a URI, or a disk in another deduplication domain. A node of the region
// fetches it and stores it as an upload.
type Import struct {
	ID       ImportID `cbor:"11,keyasint"` // new for each user-requested attempt, so that late reports are rejected
	URI      string   `cbor:"12,keyasint,omitempty"`
	Account  string   `cbor:"13,keyasint,omitempty"` // id or name of the storage account that the URI belongs to
	Source   DiskID   `cbor:"14,keyasint,omitempty"` // a disk in another domain
	Resource string   `cbor:"15,keyasint,omitempty"` // id of the resource that holds Source, as submitted
	// Reason is set if the import has failed permanently. It is retried only at a user's request. The state machine
	// sets Reason and Message.
	Reason  Reason `cbor:"16,keyasint,omitempty"`
	Message string `cbor:"17,keyasint,omitempty"`

	Options ImportOptions `cbor:"18,keyasint,omitzero" since:"10"`
}

// Failed reports whether the import has failed permanently.
func (i *Import) Failed() bool { return i.Reason != "" }

// Same reports whether o has the same source.
func (i *Import) Same(o *Import) bool {
	return i.URI == o.URI && i.Account == o.Account && i.Source == o.Source && i.Resource == o.Resource
}

// SnapshotState is the creation state of a snapshot.
type SnapshotState string

// The states of a snapshot.
const (
	SnapshotCreating  SnapshotState = "Creating" // its disk is being imported, or copied into its region
	SnapshotSucceeded SnapshotState = "Succeeded"
	SnapshotFailed    SnapshotState = "Failed"
)

// Access is a SAS URL that was granted for a snapshot.
type Access struct {
	ID      AccessID  `cbor:"1,keyasint"`
	Expires time.Time `cbor:"2,keyasint,omitzero"`
	Creator *Creator  `cbor:"3,keyasint,omitempty" since:"20"` // whose rights the URL uses; nil if it was not recorded
}

// Limits of a snapshot.
const (
	MaxAccess     = 16             // unexpired SAS URLs per snapshot
	MaxAccessLife = 24 * time.Hour // maximum lifetime of a SAS URL below cluster version 14
	MaxWire       = 16 << 10       // bytes of a row's Wire
	MaxSources    = 8 << 10        // bytes of a version's Sources
	maxSKU        = 64

	MaxLongAccessLife = 60 * 24 * time.Hour // maximum lifetime of a SAS URL, as in Azure
)

// Snapshot is a named disk in one region. Depending on Ref.Kind, it can also be a managed disk or a managed image.
type Snapshot struct {
	Ref              SnapshotRef       `cbor:"1,keyasint"`
	Tenant           TenantID          `cbor:"2,keyasint"`
	Location         RegionName        `cbor:"3,keyasint"` // immutable
	Tags             map[string]string `cbor:"4,keyasint,omitempty"`
	SKU              string            `cbor:"5,keyasint,omitempty"`
	OSType           string            `cbor:"6,keyasint,omitempty"`
	HyperVGeneration string            `cbor:"7,keyasint,omitempty"`
	Architecture     string            `cbor:"8,keyasint,omitempty"`
	Incremental      bool              `cbor:"9,keyasint,omitempty"`  // informational: all snapshots are deduplicated
	Disk             DiskID            `cbor:"10,keyasint,omitempty"` // empty until the import completes
	Size             int64             `cbor:"11,keyasint,omitempty"` // guest bytes; taken from the disk
	State            SnapshotState     `cbor:"12,keyasint"`           // set by the state machine
	Import           *Import           `cbor:"13,keyasint,omitempty"` // the disk's source, until the import completes
	Access           []Access          `cbor:"14,keyasint,omitempty"` // set by the state machine
	Wire             []byte            `cbor:"15,keyasint,omitempty"` // opaque JSON, stored for clients, such as the submitted creationData
	Operation        OperationID       `cbor:"16,keyasint,omitempty"` // the last one
	UniqueID         string            `cbor:"17,keyasint,omitempty"` // a UUID, chosen by the creator
	ETag             uint64            `cbor:"18,keyasint"`
	Created          time.Time         `cbor:"19,keyasint,omitzero"`
	Updated          time.Time         `cbor:"20,keyasint,omitzero"`
	CreatedBy        string            `cbor:"21,keyasint,omitempty"`
	UpdatedBy        string            `cbor:"22,keyasint,omitempty"`

	DataDisks []VersionDisk `cbor:"50,keyasint,omitempty" since:"10"` // of a managed image, by LUN
	Staging   *Staging      `cbor:"51,keyasint,omitempty" since:"10"`
	Pending   []PendingDisk `cbor:"52,keyasint,omitempty" since:"11"` // by LUN; once Disk is set, Import replaces the first
}

// Domain returns the deduplication domain of the snapshot's disk.
func (s *Snapshot) Domain() Domain { return DomainOf(s.Tenant) }

// Importing reports whether the import of the snapshot's disk is pending.
func (s *Snapshot) Importing() bool {
	return s.State == SnapshotCreating && s.Import != nil && !s.Import.Failed()
}

// Granted reports whether the SAS URL with the given ID is valid at now.
func (s *Snapshot) Granted(id AccessID, now time.Time) bool {
	return slices.ContainsFunc(s.Access, func(a Access) bool { return a.ID == id && now.Before(a.Expires) })
}

// Target returns the snapshot's replication target: one replica in its region.
func (s *Snapshot) Target() TargetRegion {
	return TargetRegion{Region: s.Location, ReplicaCount: 1, StorageClass: StandardLRS}
}

// Validate checks the rules that do not depend on other rows. Enumerations must be in canonical case. Disk and Import
// may be absent on an update.
func (s *Snapshot) Validate() error {
	var f faults
	f.group(s.Ref.GroupRef)
	f.unless(validSnapshot(string(s.Ref.Name)), "name", ruleSnapshot)
	f.id("tenant", string(s.Tenant))
	f.region("location", s.Location)
	f.tags(s.Tags)
	f.text("sku.name", s.SKU, maxSKU)
	f.oneOf("properties.osType", s.OSType, "", OSLinux, OSWindows)
	f.oneOf("properties.hyperVGeneration", s.HyperVGeneration, "", GenerationV1, GenerationV2)
	f.oneOf("properties.supportedCapabilities.architecture", s.Architecture, "", ArchX64, ArchArm64)
	f.unless(s.Disk == "" || s.Import == nil || len(s.Pending) > 0, "properties.creationData", "must have exactly one source")
	if s.Disk != "" {
		f.id("properties.creationData.disk", string(s.Disk))
	}
	f.managed(s)
	f.pendingDisks(s)
	if s.Import != nil && s.Staging == nil {
		f.importOf("properties.creationData", s.Import)
	}
	if s.UniqueID != "" {
		f.id("properties.uniqueId", s.UniqueID)
	}
	f.wire(s.Wire)
	return f.err()
}

func (f *faults) importOf(at string, i *Import) {
	f.id(at+".import", string(i.ID))
	f.importOptions(at, i)
	f.unless((i.URI == "") != (i.Source == ""), at, "must have exactly one source: a URI or a disk")
	f.text(at+".sourceUri", i.URI, MaxText)
	f.text(at+".storageAccountId", i.Account, MaxScope)
	f.text(at+".sourceResourceId", i.Resource, MaxScope)
	if i.Source != "" {
		f.id(at+".sourceResourceId", string(i.Source))
	}
	f.text(at, string(i.Reason), maxZone)
	f.text(at, i.Message, MaxLastError)
}

// CheckUpdate returns ErrImmutable if s changes an immutable field of old.
func (s *Snapshot) CheckUpdate(old *Snapshot) error {
	f := faults{kind: ErrImmutable}
	f.same(s.Tenant == old.Tenant, "tenant")
	f.same(s.Location == old.Location, "location")
	f.same(s.Incremental == old.Incremental, "properties.incremental")
	f.same(old.HyperVGeneration == "" || s.HyperVGeneration == old.HyperVGeneration, "properties.hyperVGeneration")
	f.same(s.Disk == old.Disk, "properties.creationData")
	f.same(old.Import == nil && s.Import == nil || old.Import != nil && s.Import != nil && s.Import.Same(old.Import),
		"properties.creationData")
	return f.err()
}

// ImportOptions specifies how the file of an import is read. A retry of a failed import may change them.
type ImportOptions struct {
	Checksum string `cbor:"1,keyasint,omitempty"` // sha256:HEX or sha512:HEX of the file as downloaded
	Member   string `cbor:"2,keyasint,omitempty"` // the disk's name in an archive
	AsIs     bool   `cbor:"3,keyasint,omitempty"` // do not unpack the file or check that it is a disk

	// Only mirrors set the rest.

	// Mirrored makes apply remove the version instead of completing it, if the image has or had its content.
	Mirrored  bool   `cbor:"4,keyasint,omitempty" since:"12"`
	Validator string `cbor:"5,keyasint,omitempty" since:"12"` // stands in for Checksum: the file must still have it
	Signature string `cbor:"6,keyasint,omitempty" since:"12"` // a detached PGP signature of the file, in base64
	Keyring   string `cbor:"7,keyasint,omitempty" since:"12"` // armored public keys for Signature
}

func (f *faults) importOptions(at string, i *Import) {
	f.unless(i.URI != "" || i.Options == ImportOptions{}, at, "checksum, member and asIs require a URI")
	f.text(at+".member", i.Options.Member, MaxText)
	if i.Options.Checksum != "" {
		_, err := checksum.Parse(i.Options.Checksum)
		f.unless(err == nil, at+".checksum", "%v", err)
	}
}

// ImportsAllDisks reports whether one import is the only source of an image version, so that it may
// supply data disks too.
func (v *ImageVersion) ImportsAllDisks() bool {
	return v.Ref.Content() == ContentDisk && len(v.Imports) == 1 && len(v.Disks) == 0
}
