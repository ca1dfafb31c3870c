package gallery

import (
	"cmp"
	"time"

	"loggia/internal/digest"
)

// ContentKind distinguishes virtual disks from other files.
type ContentKind string

// The kinds of content.
const (
	ContentDisk ContentKind = "disk" // a multiple of 512 bytes
	ContentBlob ContentKind = "blob" // any length
)

// Disk is the immutable content of one virtual disk, created by an upload.
type Disk struct {
	ID     DiskID        `cbor:"1,keyasint"`
	Domain Domain        `cbor:"2,keyasint"`
	Root   digest.Digest `cbor:"3,keyasint,omitzero"` // manifest digest, which identifies the content
	Table  digest.Digest `cbor:"4,keyasint,omitzero"` // digest of the frame table, from the node that ingested the disk
	Size   int64         `cbor:"5,keyasint"`          // guest bytes
	Data   int64         `cbor:"6,keyasint"`          // guest bytes outside holes
	Stored int64         `cbor:"7,keyasint"`          // whole size of its frames; see CompressedSize and MaxTransfer
	Kind   ContentKind   `cbor:"8,keyasint"`
	// FlatSHA256 is the digest of all guest bytes. It is zero unless the publisher supplied or requested it.
	FlatSHA256 digest.Digest `cbor:"9,keyasint,omitzero"`
	Origin     RegionName    `cbor:"10,keyasint"` // where it was uploaded
	Created    time.Time     `cbor:"11,keyasint,omitzero"`

	Deduplicated int64 `cbor:"50,keyasint,omitempty" since:"10"` // the part of Stored that the upload did not have to write
	// Revocation is copied from the most recently deleted version that used this disk, if it was revoked.
	Revocation *Revocation `cbor:"51,keyasint,omitempty" since:"12"`
	// ReadBackAfter, if not zero, requests a read-back that begins after this log index, because a region that had a
	// replica is being removed, or garbage collection is about to delete a removed replica.
	ReadBackAfter uint64 `cbor:"52,keyasint,omitempty" since:"15"`
	// Used is the share of Stored that the disk's own chunks take. The rest belongs to other disks, whose frames it
	// reuses in part. It is 0 for a disk from before cluster version 18.
	Used int64 `cbor:"53,keyasint,omitempty" since:"18"`
	// Unverified means that the upload reused stored data without reading it. A read-back or a complete replica in a
	// second store clears it.
	Unverified bool `cbor:"54,keyasint,omitempty" since:"20"`
}

// CompressedSize returns the bytes that one replica counts as in quotas, estimates and placement. It is about the size
// of the disk alone in a store, whatever was published before it. If Used was not recorded, it is Stored.
func (d *Disk) CompressedSize() int64 { return cmp.Or(d.Used, d.Stored) }

// MaxTransfer returns the most image data that a replication of the disk's frames writes. That can exceed
// CompressedSize, because a source sends a frame whole if at least half of it is wanted.
func (d *Disk) MaxTransfer() int64 { return min(d.Stored, 2*d.CompressedSize()) }

// Claim is a lease, granted through the Raft log, that lets one node write a replica or an upload.
type Claim struct {
	Epoch    uint64    `cbor:"1,keyasint"` // fencing token: the log index that granted the lease
	Node     NodeID    `cbor:"2,keyasint"`
	Deadline time.Time `cbor:"3,keyasint,omitzero"` // by the cluster clock; only ExpireClaims enforces it
	// Predecessors are the epochs of earlier leases for the same work, oldest first. Their packs may be reused.
	Predecessors []uint64 `cbor:"4,keyasint,omitempty"`
}

// MaxPredecessors limits Claim.Predecessors. Packs of older epochs are left to garbage collection.
const MaxPredecessors = 64

// UploadState is the state of an upload.
type UploadState string

// The states of an upload.
const (
	UploadOpen      UploadState = "Open"
	UploadCompleted UploadState = "Completed"
	UploadAbandoned UploadState = "Abandoned"
)

// Upload tracks the publishing of one disk to one region.
type Upload struct {
	ID        UploadID    `cbor:"1,keyasint"`
	Domain    Domain      `cbor:"2,keyasint"`
	Region    RegionName  `cbor:"3,keyasint"`
	Store     StoreID     `cbor:"4,keyasint"`
	Slot      int         `cbor:"5,keyasint"`
	Kind      ContentKind `cbor:"6,keyasint"`
	Size      int64       `cbor:"7,keyasint"` // guest bytes
	State     UploadState `cbor:"8,keyasint"`
	Claim     Claim       `cbor:"9,keyasint"`            // the latest lease; kept after the upload ends
	Disk      DiskID      `cbor:"10,keyasint,omitempty"` // once Completed
	Principal string      `cbor:"11,keyasint,omitempty"`
	Created   time.Time   `cbor:"12,keyasint,omitzero"`
	Expires   time.Time   `cbor:"13,keyasint,omitzero"` // after this, the upload and its disk, if unused, may be deleted

	// Target is the ARM id of the resource that will use the disk. Empty means the default group.
	Target string `cbor:"14,keyasint,omitempty" since:"2"`
	// Reserved is the part of the quota StoredBytes that the upload may fill while it is open.
	Reserved int64 `cbor:"15,keyasint,omitempty" since:"11"`
}

// Repository returns the repository that the upload writes to.
func (u *Upload) Repository() RepositoryKey { return RepositoryKey{u.Store, u.Slot, u.Domain} }
