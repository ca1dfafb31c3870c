package gallery

import (
	"cmp"
	"slices"
)

// SnapshotKind distinguishes the resource types that are stored as a Snapshot row. Each has its own namespace.
type SnapshotKind string

// The kinds.
const (
	PlainSnapshot SnapshotKind = ""
	ManagedDisk   SnapshotKind = "disk"
	ManagedImage  SnapshotKind = "image"
)

// Noun returns "snapshot", "disk" or "image".
func (k SnapshotKind) Noun() string { return cmp.Or(string(k), "snapshot") }

// Type returns the ARM resource type.
func (k SnapshotKind) Type() string { return "Microsoft.Compute/" + k.Noun() + "s" }

// Scope returns the ARM id.
func (r SnapshotRef) Scope() string {
	return r.GroupRef.Scope() + "/providers/" + r.Kind.Type() + "/" + string(r.Name)
}

// Sizes of disks, in bytes.
const (
	PageSize    = 512 // of a page blob, and of the footer of a VHD
	MaxDiskSize = 32 << 40
)

// Staging describes a managed disk without a source, until its content is stored. Such a disk is empty or uploaded.
type Staging struct {
	Size   int64 `cbor:"1,keyasint"`           // guest bytes
	Upload bool  `cbor:"2,keyasint,omitempty"` // a client writes a fixed VHD as a page blob
	// Node keeps the uploaded pages. The first write grant sets it.
	Node NodeID `cbor:"3,keyasint,omitempty"`
	// Import is the id of the import that revoking access will start. It is set only while the upload is active.
	Import ImportID `cbor:"4,keyasint,omitempty"`
}

// AwaitsUpload reports whether the disk was created for an upload that is not stored yet.
func (s *Snapshot) AwaitsUpload() bool { return s.Staging != nil && s.Staging.Upload }

// Disks returns the stored disks by LUN. The OS disk is missing while it is imported.
func (s *Snapshot) Disks() []VersionDisk {
	if s.Disk == "" {
		return slices.Clone(s.DataDisks)
	}
	return append([]VersionDisk{{LUN: LUNOS, Disk: s.Disk, SizeBytes: s.Size}}, s.DataDisks...)
}

func (f *faults) managed(s *Snapshot) {
	f.oneOf("type", string(s.Ref.Kind), "", string(ManagedDisk), string(ManagedImage))
	if t := s.Staging; t != nil {
		const at = "properties.creationData"
		f.unless(s.Ref.Kind == ManagedDisk && s.Disk == "" && s.UniqueID != "", at, "only a new managed disk can be empty or uploaded")
		f.unless(t.Size > 0 && t.Size <= MaxDiskSize && t.Size%PageSize == 0, at,
			"the disk size %d must be a positive multiple of 512 bytes, at most 32 TiB", t.Size)
	}
	const at = "properties.storageProfile.dataDisks"
	f.unless(len(s.DataDisks) == 0 || s.Ref.Kind == ManagedImage, at, "only a managed image has data disks")
	previous, seen := LUNOS, map[DiskID]bool{s.Disk: true}
	for _, d := range s.DataDisks {
		f.unless(d.LUN > previous && d.LUN <= MaxLUN, at, "LUN %d: LUNs must be distinct, ascending and 0 to %d", d.LUN, MaxLUN)
		f.unless(!seen[d.Disk] || s.isPending(d.LUN), at, "LUN %d has the same source as another disk; upload it separately", d.LUN)
		f.id(at, string(d.Disk))
		previous, seen[d.Disk] = d.LUN, true
	}
}
