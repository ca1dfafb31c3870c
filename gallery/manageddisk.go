package gallery

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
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
	previous := LUNOS
	seen := map[DiskID]bool{s.Disk: true}
	for _, d := range s.DataDisks {
		f.unless(d.LUN > previous && d.LUN <= MaxLUN, at, "LUN %d: LUNs must be distinct, ascending and 0 to %d", d.LUN, MaxLUN)
		f.unless(!seen[d.Disk] || s.isPending(d.LUN), at, "LUN %d has the same source as another disk; upload it separately", d.LUN)
		f.id(at, string(d.Disk))
		previous = d.LUN
		seen[d.Disk] = true
	}
}

// PendingDisk is a disk of a snapshot, managed disk or managed image that must still be replaced: by a larger one that
// ends in a hole, or by a copy because another LUN has the same disk. The replacement shares the stored chunks.
type PendingDisk struct {
	LUN int   `cbor:"1,keyasint"`
	GiB int64 `cbor:"2,keyasint,omitempty"` // the requested size; 0 keeps the size
}

// PendingGiB returns the size that the disk at a LUN is to get, or 0.
func (s *Snapshot) PendingGiB(lun int) int64 {
	for _, p := range s.Pending {
		if p.LUN == lun {
			return p.GiB
		}
	}
	return 0
}

// RepeatsDisk reports whether a lower LUN has the same disk as this one.
func (s *Snapshot) RepeatsDisk(lun int) bool {
	seen := map[DiskID]bool{}
	for _, d := range s.Disks() {
		if d.LUN == lun {
			return seen[d.Disk]
		}
		seen[d.Disk] = true
	}
	return false
}

func (s *Snapshot) isPending(lun int) bool {
	return slices.ContainsFunc(s.Pending, func(p PendingDisk) bool { return p.LUN == lun })
}

func (f *faults) pendingDisks(s *Snapshot) {
	const at = "properties.diskSizeGB"
	for i, p := range s.Pending {
		exists := p.LUN == LUNOS || slices.ContainsFunc(s.DataDisks, func(d VersionDisk) bool { return d.LUN == p.LUN })
		f.unless(exists && (i == 0 || s.Pending[i-1].LUN < p.LUN), at, "LUN %d: LUNs must exist and be ascending", p.LUN)
		f.unless(p.GiB >= 0 && p.GiB <= MaxDiskSize>>30, at, "%d GB is out of range; the limit is %d", p.GiB, MaxDiskSize>>30)
	}
}

// ExportPolicy restricts downloads through SAS URLs. Unknown values, which earlier releases stored, are restrictive.
type ExportPolicy struct {
	NetworkAccessPolicy string
	PublicNetworkAccess string
	DataAccessAuthMode  string
}

// ExportPolicyOf reads the policy from the Wire field of a resource, where every release has stored it.
func ExportPolicyOf(wire []byte) ExportPolicy {
	var body struct{ Properties ExportPolicy }
	if len(wire) > 0 && json.Unmarshal(wire, &body) != nil {
		return ExportPolicy{NetworkAccessPolicy: "DenyAll"}
	}
	return body.Properties
}

// Check returns ErrNotAllowed if exports are disabled. There are no private endpoints, so AllowPrivate admits nobody.
func (p ExportPolicy) Check() error {
	for _, setting := range []struct{ name, value, open string }{
		{"networkAccessPolicy", p.NetworkAccessPolicy, "AllowAll"},
		{"publicNetworkAccess", p.PublicNetworkAccess, "Enabled"},
	} {
		if setting.value != "" && !strings.EqualFold(setting.value, setting.open) {
			return &Error{
				Kind: ErrNotAllowed,
				Message: fmt.Sprintf("export is disabled because %s is %q; set it to %s to allow it",
					setting.name, setting.value, setting.open),
			}
		}
	}
	return nil
}

// NeedsToken reports whether a download needs an access token in addition to the SAS URL.
func (p ExportPolicy) NeedsToken() bool {
	return p.DataAccessAuthMode != "" && !strings.EqualFold(p.DataAccessAuthMode, "None")
}
