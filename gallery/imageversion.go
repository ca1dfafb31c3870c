package gallery

import (
	"slices"
	"time"
)

// StorageClass determines which stores of a region hold a version's replicas.
type StorageClass string

// The storage classes.
const (
	StandardLRS StorageClass = "Standard_LRS" // each replica is in one standard store
	StandardZRS StorageClass = "Standard_ZRS" // each replica is in standard stores of three zones
	PremiumLRS  StorageClass = "Premium_LRS"  // each replica is in one premium store
)

// The replication modes.
const (
	ReplicationFull    = "Full"
	ReplicationShallow = "Shallow" // one replica in the home region, for testing
)

// The host caching modes.
const (
	CachingNone      = "None"
	CachingReadOnly  = "ReadOnly"
	CachingReadWrite = "ReadWrite"
)

// LUNOS is the LUN of the operating system's disk.
const LUNOS = -1

// Limits of a version.
const (
	MaxLUN           = 63
	MaxReplicas      = 100 // per region
	MaxTargetRegions = 100
)

// VersionDisk is one disk of a version.
type VersionDisk struct {
	LUN         int    `cbor:"1,keyasint"` // LUNOS or 0..MaxLUN
	Disk        DiskID `cbor:"2,keyasint"`
	HostCaching string `cbor:"3,keyasint,omitempty"`
	SizeBytes   int64  `cbor:"4,keyasint"` // guest bytes; taken from the disk
}

// TargetRegion is a region that a version is replicated to. The order of a version's target regions is preserved.
type TargetRegion struct {
	Region            RegionName   `cbor:"1,keyasint"`
	ReplicaCount      int          `cbor:"2,keyasint,omitempty"`           // 0: use the profile's value
	StorageClass      StorageClass `cbor:"3,keyasint,omitempty"`           // empty: use the profile's value
	ExcludeFromLatest *bool        `cbor:"4,keyasint,omitempty"`           // if set, overrides the profile's flag
	Priority          Priority     `cbor:"5,keyasint,omitempty" since:"3"` // empty: use the profile's value

	Additional ReplicaCounts `cbor:"20,keyasint,omitzero" since:"10"` // Azure's additionalReplicaSets
}

// PublishingProfile says where and how a version is published.
type PublishingProfile struct {
	TargetRegions     []TargetRegion `cbor:"1,keyasint,omitempty"`
	ReplicaCount      int            `cbor:"2,keyasint,omitempty"` // default for the regions; 0 means 1
	StorageClass      StorageClass   `cbor:"3,keyasint,omitempty"` // default for the regions; empty means Standard_LRS
	ReplicationMode   string         `cbor:"4,keyasint,omitempty"` // empty: Full
	ExcludeFromLatest bool           `cbor:"5,keyasint,omitempty"`
	EndOfLife         time.Time      `cbor:"6,keyasint,omitzero"`            // zero: none
	Priority          Priority       `cbor:"7,keyasint,omitempty" since:"3"` // of replication; empty means normal
}

// SafetyProfile protects a version against accidental changes.
type SafetyProfile struct {
	AllowDeletionOfReplicatedLocations bool `cbor:"1,keyasint,omitempty"` // an update may drop finished replicas
	BlockDeletionBeforeEndOfLife       bool `cbor:"2,keyasint,omitempty"`
}

// ImageVersion is a version of an image: its disks and their target regions.
type ImageVersion struct {
	Ref           VersionRef        `cbor:"1,keyasint"`
	ResourceGroup string            `cbor:"2,keyasint"`
	Location      RegionName        `cbor:"3,keyasint"` // home region, immutable
	Disks         []VersionDisk     `cbor:"4,keyasint"` // by LUN, immutable
	Publishing    PublishingProfile `cbor:"5,keyasint,omitzero"`
	Safety        SafetyProfile     `cbor:"6,keyasint,omitzero"`
	Tags          map[string]string `cbor:"7,keyasint,omitempty"`
	ETag          uint64            `cbor:"8,keyasint"`          // changed by user writes, not by status updates
	Created       time.Time         `cbor:"9,keyasint,omitzero"` // the published date
	Updated       time.Time         `cbor:"10,keyasint,omitzero"`
	CreatedBy     string            `cbor:"11,keyasint,omitempty"`
	UpdatedBy     string            `cbor:"12,keyasint,omitempty"`
	Operation     OperationID       `cbor:"13,keyasint,omitempty" since:"2"` // the last one
	Sources       []byte            `cbor:"14,keyasint,omitempty" since:"2"` // JSON of the sources, returned as submitted
	Wire          []byte            `cbor:"15,keyasint,omitempty" since:"2"` // opaque JSON, stored for clients
	App           *AppVersion       `cbor:"16,keyasint,omitempty" since:"2"` // of an application version
	Imports       []DiskImport      `cbor:"17,keyasint,omitempty" since:"2"` // pending disks; replication waits for all of them

	Encryption []DiskEncryption `cbor:"40,keyasint,omitempty" since:"10"`

	// ExcludedByDrain means that a region drain, not the owner, took the version out of latest, so retention still counts
	// it as a release. Only apply sets it.
	ExcludedByDrain bool `cbor:"41,keyasint,omitempty" since:"12"`

	// BIOSOnly means that the OS disk was imported, and is partitioned for a BIOS, without an EFI partition. Only apply
	// sets it.
	BIOSOnly bool `cbor:"45,keyasint,omitempty" since:"13"`

	// Restored is the index of the entry that last undid a soft deletion of the version in a recovered cluster. A takeover
	// does not delete it again. Only apply sets it.
	Restored uint64 `cbor:"46,keyasint,omitempty" since:"17"`

	// Undeleted is the time of the last restore from soft delete. Only apply sets it.
	Undeleted time.Time `cbor:"55,keyasint,omitzero" since:"20"`

	// ImportedFile is set if all disks were imported from one file with a checksum, or compared with one. It is set once.
	ImportedFile ImportedFile `cbor:"47,keyasint,omitzero" since:"18"`
}

// ImportedFile identifies the content of an import. The fields are those of ImportOptions.
type ImportedFile struct {
	Checksum string `cbor:"1,keyasint,omitempty"`
	Member   string `cbor:"2,keyasint,omitempty"`
	AsIs     bool   `cbor:"3,keyasint,omitempty"`
}

// DiskImport is a version's disk that is still to be imported. It moves to Disks when the import completes.
type DiskImport struct {
	LUN         int    `cbor:"1,keyasint"`
	HostCaching string `cbor:"2,keyasint,omitempty"`
	Import
}

// Importing reports whether a disk import of the version is pending.
func (v *ImageVersion) Importing() bool {
	return slices.ContainsFunc(v.Imports, func(i DiskImport) bool { return !i.Failed() })
}

// ImportFailed reports whether a disk import has failed permanently.
func (v *ImageVersion) ImportFailed() bool {
	return slices.ContainsFunc(v.Imports, func(i DiskImport) bool { return i.Failed() })
}

// Targets returns the target regions in their order, with defaults filled in from the profile.
func (p *PublishingProfile) Targets() []TargetRegion {
	out := slices.Clone(p.TargetRegions)
	for i := range out {
		if out[i].ReplicaCount == 0 {
			out[i].ReplicaCount = max(p.ReplicaCount, 1)
		}
		if out[i].StorageClass == "" {
			out[i].StorageClass = p.StorageClass
		}
		if out[i].StorageClass == "" {
			out[i].StorageClass = StandardLRS
		}
		if out[i].Priority == "" {
			out[i].Priority = p.Priority
		}
	}
	return out
}

// Target returns the target of one region, with defaults filled in.
func (p *PublishingProfile) Target(r RegionName) (TargetRegion, bool) {
	for _, t := range p.Targets() {
		if t.Region == r {
			return t, true
		}
	}
	return TargetRegion{}, false
}

// ExcludedEverywhere reports whether `latest` skips the version in all its target regions.
func (p *PublishingProfile) ExcludedEverywhere() bool {
	return !slices.ContainsFunc(p.TargetRegions, func(t TargetRegion) bool { return !p.ExcludedFromLatest(t.Region) })
}

// ExcludedFromLatest reports whether `latest` skips the version in region r. The region's flag, if set, overrides the
// global one in either direction.
func (p *PublishingProfile) ExcludedFromLatest(r RegionName) bool {
	for _, t := range p.TargetRegions {
		if t.Region == r && t.ExcludeFromLatest != nil {
			return *t.ExcludeFromLatest
		}
	}
	return p.ExcludeFromLatest
}

// TargetsHome reports whether the version's location is one of its target regions. It is, unless an operator drained or
// removed that region.
func (v *ImageVersion) TargetsHome() bool {
	_, ok := v.Publishing.Target(v.Location)
	return ok
}
