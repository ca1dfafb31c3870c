package command

import (
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

const (
	KindUploadOpen     Kind = 90
	KindUploadReopen   Kind = 91
	KindUploadRenew    Kind = 92
	KindUploadAbandon  Kind = 93
	KindUploadComplete Kind = 94
	KindUploadReserve  Kind = 500
)

var uploadDefs = []Def{
	declare[UploadOpen, UploadGranted]("upload.open", feature.Initial, byAnyNode),
	declare[UploadReopen, UploadGranted]("upload.reopen", feature.Initial, byAnyNode),
	declare[UploadRenew, gallery.Upload]("upload.renew", feature.Initial, byAnyNode),
	declare[UploadAbandon, noValue]("upload.abandon", feature.Initial, byAnyNode),
	declare[UploadComplete, gallery.Upload]("upload.complete", feature.Initial, byAnyNode),
	declare[UploadReserve, gallery.Upload]("upload.reserve", feature.StoredBytes, byAnyNode),
}

// MaxLease is the longest lease that one command may request. MaxUploadLife is the longest lifetime of an upload.
const (
	MaxLease      = 24 * time.Hour
	MaxUploadLife = 30 * 24 * time.Hour
)

// UploadOpen starts the upload of one disk and grants its lease. The lease's epoch is the index of the Raft log entry.
// Opening the upload again with the same id, domain, region, size and kind returns the existing upload and lease. A
// different upload with the same id fails with ErrConflict. Its result is *UploadGranted.
type UploadOpen struct {
	ID      gallery.UploadID    `cbor:"1,keyasint"`
	Domain  gallery.Domain      `cbor:"2,keyasint"`
	Region  gallery.RegionName  `cbor:"3,keyasint"`
	Store   gallery.StoreID     `cbor:"4,keyasint"`
	Node    gallery.NodeID      `cbor:"5,keyasint"`
	Content gallery.ContentKind `cbor:"6,keyasint"`
	Size    int64               `cbor:"7,keyasint"` // guest bytes
	Lease   time.Duration       `cbor:"8,keyasint"` // duration of the lease
	Life    time.Duration       `cbor:"9,keyasint"` // of the upload
	// Principal is the caller, and Target is the canonical id of the resource that will use the disk. Opening the
	// upload again changes neither.
	Principal string `cbor:"10,keyasint,omitempty" since:"2"`
	Target    string `cbor:"11,keyasint,omitempty" since:"2"`
	// Home is the location that the target will have, if it is not Region. The quotas in that region decide whether the
	// target can be created.
	Home gallery.RegionName `cbor:"12,keyasint,omitempty" since:"11"`
}

// UploadReopen gives an upload's lease to a node of the same region. It replaces the previous lease, which another node
// held, or the same node before a restart. Its result is *UploadGranted, whose claim lists the replaced epochs as
// predecessors.
type UploadReopen struct {
	ID    gallery.UploadID `cbor:"1,keyasint"`
	Node  gallery.NodeID   `cbor:"2,keyasint"`
	Lease time.Duration    `cbor:"3,keyasint"`
	// Store, if set, moves the upload there. It then starts from scratch, and its earlier data becomes garbage.
	Store gallery.StoreID `cbor:"4,keyasint,omitempty" since:"18"`
}

// UploadGranted is an upload and the epoch of the repository it writes to.
type UploadGranted struct {
	Upload          gallery.Upload `cbor:"1,keyasint"`
	RepositoryEpoch uint64         `cbor:"2,keyasint,omitempty"`
}

// UploadRenew extends the lease, and the upload's lifetime if Life is set. It fails with ErrStaleClaim for an old
// epoch. Its result is the *gallery.Upload.
type UploadRenew struct {
	ID    gallery.UploadID `cbor:"1,keyasint"`
	Epoch uint64           `cbor:"2,keyasint"`
	Lease time.Duration    `cbor:"3,keyasint"`
	Life  time.Duration    `cbor:"4,keyasint,omitempty"`
}

// UploadReserve raises an open upload's reservation of the StoredBytes quota to Want, or as far as the quota allows. It
// fails with ErrQuota if that is less than Need. Its result is the *gallery.Upload.
type UploadReserve struct {
	ID    gallery.UploadID `cbor:"1,keyasint"`
	Epoch uint64           `cbor:"2,keyasint"`
	Need  int64            `cbor:"3,keyasint"`
	Want  int64            `cbor:"4,keyasint"`
}

// UploadAbandon ends an open upload. A user's request has Epoch 0, which matches any lease. From cluster version 11 on,
// it also discards a completed upload whose disk nothing uses.
type UploadAbandon struct {
	ID    gallery.UploadID `cbor:"1,keyasint"`
	Epoch uint64           `cbor:"2,keyasint,omitempty"`
}

// UploadComplete creates the disk, and its first Completed replica in the store of the upload. It fails with
// ErrStaleClaim or ErrStaleRepository if an epoch is outdated (D5). Its result is the *gallery.Upload. From cluster
// version 16 on, it also repairs lost disks: each disk of the upload's target that has the same content and no complete
// replica gets the new replica too.
type UploadComplete struct {
	ID              gallery.UploadID  `cbor:"1,keyasint"`
	Epoch           uint64            `cbor:"2,keyasint"`
	RepositoryEpoch uint64            `cbor:"3,keyasint,omitempty"`
	Disk            gallery.DiskID    `cbor:"4,keyasint"`
	Root            digest.Digest     `cbor:"5,keyasint"`
	Table           digest.Digest     `cbor:"6,keyasint"`
	Data            int64             `cbor:"7,keyasint,omitempty"` // guest bytes outside holes
	Stored          int64             `cbor:"8,keyasint,omitempty"` // see gallery.Disk
	FlatSHA256      digest.Digest     `cbor:"9,keyasint,omitzero"`
	Add             []gallery.Segment `cbor:"10,keyasint,omitempty"`
	Remove          []digest.Digest   `cbor:"11,keyasint,omitempty"` // ids of live segments that Add supersedes
	Size            int64             `cbor:"12,keyasint,omitempty"` // guest bytes; 0 means the size given to UploadOpen

	Deduplicated int64 `cbor:"50,keyasint,omitempty" since:"10"` // see gallery.Disk
	// MoreSegments makes the command only change the live segments, because they do not all fit into one. Another follows.
	MoreSegments bool `cbor:"51,keyasint,omitempty" since:"18"`

	Used int64 `cbor:"52,keyasint,omitempty" since:"18"` // see gallery.Disk

	Unverified bool `cbor:"53,keyasint,omitempty" since:"20"` // see gallery.Disk
}

func (*UploadOpen) Kind() Kind     { return KindUploadOpen }
func (*UploadReopen) Kind() Kind   { return KindUploadReopen }
func (*UploadRenew) Kind() Kind    { return KindUploadRenew }
func (*UploadReserve) Kind() Kind  { return KindUploadReserve }
func (*UploadAbandon) Kind() Kind  { return KindUploadAbandon }
func (*UploadComplete) Kind() Kind { return KindUploadComplete }

func (c *UploadOpen) Check() error {
	if c.Content != gallery.ContentDisk && c.Content != gallery.ContentBlob {
		return invalid("kind", "disk or blob")
	}
	if len(c.Principal) > MaxPrincipal {
		return invalid("principal", "must be at most %d bytes", MaxPrincipal)
	}
	if c.Target != "" && !gallery.ValidScope(c.Target) {
		return invalid("target", "must be a full resource id")
	}
	if c.Home != "" {
		if err := checkRegion("location", c.Home); err != nil {
			return err
		}
	}
	return first(checkID("id", c.ID), checkDomain(c.Domain), checkRegion("region", c.Region), checkID("store", c.Store),
		checkID("node", c.Node), checkSize(c.Content, c.Size), checkLease("lease", c.Lease, MaxLease),
		checkLease("life", c.Life, MaxUploadLife))
}

func (c *UploadReopen) Check() error {
	if c.Store != "" {
		if err := checkID("store", c.Store); err != nil {
			return err
		}
	}
	return first(checkID("id", c.ID), checkID("node", c.Node), checkLease("lease", c.Lease, MaxLease))
}

func (c *UploadRenew) Check() error {
	if c.Life != 0 {
		if err := checkLease("life", c.Life, MaxUploadLife); err != nil {
			return err
		}
	}
	return first(checkID("id", c.ID), positive("epoch", c.Epoch), checkLease("lease", c.Lease, MaxLease))
}

func (c *UploadReserve) Check() error {
	return first(checkID("id", c.ID), positive("epoch", c.Epoch), checkBytes("need", c.Need), checkBytes("want", c.Want))
}

func (c *UploadAbandon) Check() error { return checkID("id", c.ID) }

func (c *UploadComplete) Check() error {
	if c.Root.IsZero() || c.Table.IsZero() {
		return invalid("root", "root and table are required")
	}
	return first(checkID("id", c.ID), positive("epoch", c.Epoch), checkID("disk", c.Disk), checkBytes("data", c.Data),
		checkBytes("stored", c.Stored), checkBytes("used", c.Used), checkBytes("size", c.Size), checkSegments(c.Add, c.Remove))
}

// SectorSize is the size of a sector in bytes. Every disk's size is a multiple of it.
const SectorSize = 512

func checkSize(kind gallery.ContentKind, n int64) error {
	if n <= 0 || n > maxBytes {
		return invalid("size", "more than 0 and at most %d bytes", int64(maxBytes))
	}
	if kind == gallery.ContentDisk && n%SectorSize != 0 {
		return invalid("size", "must be a multiple of %d bytes", SectorSize)
	}
	return nil
}

func checkLease(field string, d, limit time.Duration) error {
	if d <= 0 || d > limit {
		return invalid(field, "more than 0 and at most %s", limit)
	}
	return nil
}
