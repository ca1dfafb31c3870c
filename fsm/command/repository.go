package command

import (
	"cmp"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

const (
	KindRepositoryCompact Kind = 110
	KindRepositoryCondemn Kind = 111
	KindRepositorySwept   Kind = 112
	KindRepositoryClaim   Kind = 113
	KindRepositoryRelease Kind = 114
	KindRepositorySweep   Kind = 115
	KindRepositoryAsk     Kind = 116
	KindRepositoryChecked Kind = 117
	KindRepositoryWorking Kind = 118
	KindRepositoryFence   Kind = 119
	KindRepositoryDoubt   Kind = 422
	KindRepositoryFound   Kind = 732
	KindRepositoryRemove  Kind = 751
)

var repositoryDefs = []Def{
	declare[RepositoryCompact, gallery.Repository]("repository.compact", feature.Initial, byAnyNode),
	declare[RepositoryCondemn, gallery.Repository]("repository.condemn", feature.Initial, byAnyNode),
	declare[RepositorySwept, noValue]("repository.swept", feature.Initial, byAnyNode),
	declare[RepositoryClaim, gallery.Repository]("repository.claim", feature.GarbageCollection, byAnyNode),
	declare[RepositoryRelease, noValue]("repository.release", feature.GarbageCollection, byAnyNode),
	declare[RepositorySweep, noValue]("repository.sweep", feature.GarbageCollection, byAnyNode),
	declare[RepositoryAsk, RepositoriesAsked]("repository.ask", feature.GarbageCollection, byUser),
	declare[RepositoryChecked, noValue]("repository.checked", feature.Scrubs, byAnyNode),
	declare[RepositoryDoubt, noValue]("repository.doubt", feature.ExpiryHold, byAnyNode),
	declare[RepositoryFound, noValue]("repository.found", feature.FoundCopies, byAnyNode),
	declare[RepositoryRemove, noValue]("repository.remove", feature.RepositoryRemoval, byAnyNode),
	declare[RepositoryWorking, noValue]("repository.working", feature.RepositoryProgress, byAnyNode),
	declare[RepositoryFence, noValue]("repository.fence", feature.RepositoryProgress, byAnyNode),
}

// RepositoryCompact replaces live index segments with merged or rebuilt ones. It fails with ErrStaleRepository if the
// epoch has changed or a removed segment is not live. Its result is the *gallery.Repository.
type RepositoryCompact struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Epoch      uint64                `cbor:"2,keyasint,omitempty"` // of the repository
	Add        []gallery.Segment     `cbor:"3,keyasint,omitempty"`
	Remove     []digest.Digest       `cbor:"4,keyasint,omitempty"`
	// Claim is the epoch of the repository's current lease. It is required from cluster version 3 on.
	Claim uint64 `cbor:"5,keyasint,omitempty" since:"3"`
	// Sure reports that the store was reindexed. It clears gallery.Repository.Unsure.
	Sure bool `cbor:"6,keyasint,omitempty" since:"9"`
}

// RepositoryCondemn commits a garbage collection's deletion list, and replaces the live segments with ones that omit
// the listed keys. It sets the repository's epoch to the entry's index, and from then on those keys count as absent. It
// fails with ErrConflict while another list is pending. Its result is the *gallery.Repository.
//
// From cluster version 3 on, Claim must be the current lease (ErrStaleClaim), garbage collection must be on
// (ErrNotAllowed), and no replica or upload may have completed in the repository since the marked state
// (ErrStaleRepository).
type RepositoryCondemn struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Epoch      uint64                `cbor:"2,keyasint,omitempty"` // of the repository, before this command
	List       digest.Digest         `cbor:"3,keyasint"`
	Claim      uint64                `cbor:"4,keyasint,omitempty"` // the list is stored at g/<claim>/<list>
	Add        []gallery.Segment     `cbor:"5,keyasint,omitempty" since:"3"`
	Remove     []digest.Digest       `cbor:"6,keyasint,omitempty" since:"3"`
	Marked     uint64                `cbor:"7,keyasint,omitempty" since:"3"` // index of the newest state that was marked
	// Began is the index of the first marked state. The run covers deletions up to it.
	Began  uint64              `cbor:"8,keyasint,omitempty" since:"3"`
	Report *gallery.Collection `cbor:"9,keyasint,omitempty" since:"3"`
	Keys   []string            `cbor:"10,keyasint,omitempty" since:"11"` // see gallery.Condemnation
}

// RepositorySwept ends a garbage collection after its keys were deleted. It removes the tombstones that the run has
// covered.
type RepositorySwept struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Epoch      uint64                `cbor:"2,keyasint"` // the epoch that RepositoryCondemn set
	Claim      uint64                `cbor:"3,keyasint,omitempty" since:"3"`
	Report     *gallery.Collection   `cbor:"4,keyasint,omitempty" since:"14"` // set if some keys were not deleted
}

// RepositoryClaim leases a repository to a node of its region, for garbage collection or a scrub. The lease's epoch is
// the entry's index. A node can replace its own lease; another node's lease causes ErrClaimed. Its result is the
// *gallery.Repository.
type RepositoryClaim struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Node       gallery.NodeID        `cbor:"2,keyasint"`
	Lease      time.Duration         `cbor:"3,keyasint"`
	// Checking marks the lease as one for a scrub or repair, rather than for garbage collection.
	Checking bool `cbor:"4,keyasint,omitempty" since:"4"`
}

// RepositoryRelease gives up the lease on a repository, and stores the garbage collection's report if there is one.
type RepositoryRelease struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Claim      uint64                `cbor:"2,keyasint"`
	Report     *gallery.Collection   `cbor:"3,keyasint,omitempty"`
}

// RepositorySweep requests permission to delete the keys on the deletion list. It fails with ErrUnavailable during the
// grace period, and while a lease from before the RepositoryCondemn is still held.
type RepositorySweep struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Claim      uint64                `cbor:"2,keyasint"`
	Epoch      uint64                `cbor:"3,keyasint"` // the epoch that RepositoryCondemn set
	Grace      time.Duration         `cbor:"4,keyasint,omitempty"`
	// ReadBack requests, in place of the permission, a read-back of the disks whose removed replicas the list may have.
	// The permission is then refused until those have ended.
	ReadBack bool `cbor:"60,keyasint,omitempty" since:"19"`
}

// RepositoryAsk requests garbage collection of every repository in a region, or in one of its stores. Its result is
// *RepositoriesAsked.
type RepositoryAsk struct {
	Region gallery.RegionName `cbor:"1,keyasint"`
	Store  gallery.StoreID    `cbor:"2,keyasint,omitempty"`
	DryRun bool               `cbor:"3,keyasint,omitempty"`
	Accept bool               `cbor:"4,keyasint,omitempty"`
	Purge  bool               `cbor:"5,keyasint,omitempty" since:"6"`
}

// RepositoriesAsked holds the number of repositories that a RepositoryAsk covers, and the index that identifies the
// request.
type RepositoriesAsked struct {
	Count int    `cbor:"1,keyasint,omitempty"`
	Index uint64 `cbor:"2,keyasint,omitempty"`
}

// RepositoryChecked reports the progress of a scrub pass, and keeps the repository's lease. Turn describes the pass so
// far, except that Turn.Repaired counts only the repairs since the previous report. Apply maintains the totals of
// cycles and repairs.
type RepositoryChecked struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Claim      uint64                `cbor:"2,keyasint"`
	Turn       gallery.Check         `cbor:"3,keyasint"`
	Wrapped    bool                  `cbor:"4,keyasint,omitempty"` // the pass has completed a full scrub cycle
}

func (*RepositoryChecked) Kind() Kind { return KindRepositoryChecked }
func (*RepositoryClaim) Kind() Kind   { return KindRepositoryClaim }
func (*RepositoryRelease) Kind() Kind { return KindRepositoryRelease }
func (*RepositorySweep) Kind() Kind   { return KindRepositorySweep }
func (*RepositoryAsk) Kind() Kind     { return KindRepositoryAsk }

func (c *RepositoryClaim) Check() error {
	return first(checkRepository(c.Repository), checkID("node", c.Node), checkLease("lease", c.Lease, MaxLease))
}

func (c *RepositoryRelease) Check() error {
	return first(checkRepository(c.Repository), positive("claim", c.Claim), checkReport(c.Report))
}

func (c *RepositoryChecked) Check() error {
	if len(c.Turn.Message) > gallery.MaxLastError {
		return invalid("turn.message", "must be at most %d bytes", gallery.MaxLastError)
	}
	if len(c.Turn.Damaged) > gallery.MaxDamaged {
		return invalid("turn.damaged", "at most %d packs", gallery.MaxDamaged)
	}
	return first(checkRepository(c.Repository), positive("claim", c.Claim))
}

func (c *RepositorySweep) Check() error {
	if c.Grace < 0 {
		return invalid("grace", "not negative")
	}
	return first(checkRepository(c.Repository), positive("claim", c.Claim), positive("epoch", c.Epoch))
}

func (c *RepositoryAsk) Check() error {
	if c.Store != "" {
		if err := checkID("store", c.Store); err != nil {
			return err
		}
	}
	return checkRegion("region", c.Region)
}

func checkReport(r *gallery.Collection) error {
	if r != nil && max(len(r.Message), len(r.Unerased)) > gallery.MaxLastError {
		return invalid("report.message", "must be at most %d bytes", gallery.MaxLastError)
	}
	return nil
}

func (*RepositoryCompact) Kind() Kind { return KindRepositoryCompact }
func (*RepositoryCondemn) Kind() Kind { return KindRepositoryCondemn }
func (*RepositorySwept) Kind() Kind   { return KindRepositorySwept }

func (c *RepositoryCompact) Check() error {
	return first(checkRepository(c.Repository), checkSegments(c.Add, c.Remove))
}

func (c *RepositoryCondemn) Check() error {
	if c.List.IsZero() {
		return invalid("list", "required")
	}
	if len(c.Keys) > gallery.MaxInlineKeys {
		return invalid("keys", "at most %d", gallery.MaxInlineKeys)
	}
	return first(checkRepository(c.Repository), checkSegments(c.Add, c.Remove), checkReport(c.Report))
}

func (c *RepositorySwept) Check() error {
	return first(checkRepository(c.Repository), positive("epoch", c.Epoch), checkReport(c.Report))
}

func (c *RepositoryAsk) Action(Resolver) Action {
	return clusterTarget("collections", cmp.Or(c.Region, "all")).write()
}

// MaxSegmentChange bounds the segments that one command adds, and that it removes: with its other fields it fits MaxSize.
const MaxSegmentChange = 256

// SegmentLimit returns the most live segments that a repository may have.
func SegmentLimit(clusterVersion uint32) int {
	if clusterVersion < feature.LargeIndexes {
		return gallery.MaxSegments
	}
	return gallery.MaxLiveSegments
}

func checkSegments(add []gallery.Segment, remove []digest.Digest) error {
	if len(add) > MaxSegmentChange || len(remove) > MaxSegmentChange {
		return invalid("segments", "at most %d added and removed", MaxSegmentChange)
	}
	for _, s := range add {
		if s.ID.IsZero() {
			return invalid("segments.id", "required")
		}
		if err := first(positive("segments.epoch", s.Epoch), checkBytes("segments.size", s.Size),
			checkBytes("segments.chunks", s.Chunks)); err != nil {
			return err
		}
	}
	for _, id := range remove {
		if id.IsZero() {
			return invalid("segments.remove", "required")
		}
	}
	return nil
}

// RepositoryDoubt reports that live index segments are missing from a store. Writers stop relying on the repository's
// index until a scrub has rebuilt it. Error: ErrNotFound.
type RepositoryDoubt struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	// Packs, if set, reports only these objects as corrupt or missing, instead of the whole index. The command then
	// queues a repair, as ReplicaDamaged does. Packs is a pointer so that the command stays comparable.
	Packs *[]digest.Digest `cbor:"2,keyasint,omitempty" since:"14"`
}

func (*RepositoryDoubt) Kind() Kind { return KindRepositoryDoubt }

func (c *RepositoryDoubt) Check() error {
	if c.Packs != nil && len(*c.Packs) > gallery.MaxDamaged {
		return invalid("packs", "at most %d", gallery.MaxDamaged)
	}
	return checkID("store", c.Repository.Store)
}

// RepositoryFound reports that a reindex after a recovery has found copies of disks in a repository. Each that the state
// does not know becomes a kept copy (D13). Error: ErrStaleClaim.
type RepositoryFound struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Claim      uint64                `cbor:"2,keyasint"`
	Disks      []gallery.DiskID      `cbor:"3,keyasint,omitempty"` // at most MaxListed
}

func (*RepositoryFound) Kind() Kind { return KindRepositoryFound }

func (c *RepositoryFound) Check() error {
	if len(c.Disks) > MaxListed {
		return invalid("disks", "at most %d", MaxListed)
	}
	for _, id := range c.Disks {
		if err := checkID("disks", id); err != nil {
			return err
		}
	}
	return first(checkRepository(c.Repository), positive("claim", c.Claim))
}

// RepositoryRemove reports that the store has listed no object of a repository under the given lease. It removes the
// repository from the state, with that lease, its tombstones and its lease history. It fails with ErrStaleClaim, and with
// ErrInUse unless View.RepositoryUnused holds.
type RepositoryRemove struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Claim      uint64                `cbor:"2,keyasint"`
}

func (*RepositoryRemove) Kind() Kind { return KindRepositoryRemove }

func (c *RepositoryRemove) Check() error {
	return first(checkRepository(c.Repository), positive("claim", c.Claim))
}

// RepositoryWorking reports the progress of the holder of a repository's lease. Error: ErrStaleClaim.
type RepositoryWorking struct {
	Repository gallery.RepositoryKey  `cbor:"1,keyasint"`
	Claim      uint64                 `cbor:"2,keyasint"`
	Work       gallery.RepositoryWork `cbor:"3,keyasint"`
}

const maxPhase = 32 // bytes

func (*RepositoryWorking) Kind() Kind { return KindRepositoryWorking }

func (c *RepositoryWorking) Check() error {
	if c.Work.Phase == "" || len(c.Work.Phase) > maxPhase {
		return invalid("work.phase", "1 to %d bytes", maxPhase)
	}
	if c.Work.Done < 0 || c.Work.Total < 0 {
		return invalid("work", "no negative counts")
	}
	return first(checkRepository(c.Repository), positive("claim", c.Claim))
}

// RepositoryFence makes completions in a repository fail with ErrStaleRepository, so that a collection that writers keep
// overtaking can commit its list. The fence ends with that RepositoryCondemn, with the lease, or after For. Error:
// ErrStaleClaim.
type RepositoryFence struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
	Claim      uint64                `cbor:"2,keyasint"`
	For        time.Duration         `cbor:"3,keyasint"` // at most MaxFence
}

// MaxFence limits RepositoryFence.For.
const MaxFence = time.Minute

func (*RepositoryFence) Kind() Kind { return KindRepositoryFence }

func (c *RepositoryFence) Check() error {
	return first(checkRepository(c.Repository), positive("claim", c.Claim), checkLease("for", c.For, MaxFence))
}
