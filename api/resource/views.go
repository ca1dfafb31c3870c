package resource

import (
	"loggia/api/v1"
	"loggia/gallery"
)

// Version is a version with its disks and replication status.
type Version struct {
	gallery.ImageVersion
	Contents     []gallery.Disk // in the order of Disks
	Regions      []gallery.RegionStatus
	Provisioning gallery.ProvisioningState
	Quarantine   *gallery.Violation
	Downloads    gallery.Downloads
	Revocation   *gallery.Revocation
	Aliases      []gallery.Alias // that resolve to the version
	LostAliases  []gallery.Alias // after a change: those that it left without a version

	RevocationUndone   uint64
	UnconfirmedRegions []gallery.RegionName // after a revocation: those that may not know of it
	Holders            *v1.Holders          // after a revocation, if any host holds it
}

// Snapshot is a snapshot with its disk.
type Snapshot struct {
	gallery.Snapshot
	Content gallery.Disk
}

// Operation is an operation with its progress.
type Operation struct {
	gallery.Operation
	Regions []gallery.RegionStatus // of the version that it waits for
	Note    string                 // what it waits for, in words
	Result  []byte                 // JSON result of an action, once Succeeded
}

// Source is the content of a version or snapshot that the caller may build a new resource from.
type Source struct {
	Disks      []gallery.VersionDisk
	Foreign    bool // it belongs to another tenant, so the bytes must be copied
	OSType     string
	Generation string
	// Known has the traits that are facts. OSType and Generation may be mere defaults.
	Known Traits
	// Encrypted disks can only be the source of another encrypted version.
	Encrypted bool

	ExportDisabled bool // by the export policy of a snapshot or managed disk
}
