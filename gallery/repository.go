package gallery

import (
	"time"

	"loggia/internal/digest"
)

// RepositoryKey names the packs of one domain and one replica slot in one store.
type RepositoryKey struct {
	Store  StoreID `cbor:"1,keyasint"`
	Slot   int     `cbor:"2,keyasint"`
	Domain Domain  `cbor:"3,keyasint"`
}

// Segment is one immutable, sorted part of a repository's index.
type Segment struct {
	Epoch  uint64        `cbor:"1,keyasint"` // lease epoch of its writer; its key is i/<epoch>/<id>
	ID     digest.Digest `cbor:"2,keyasint,omitzero"`
	Size   int64         `cbor:"3,keyasint"` // bytes
	Chunks int64         `cbor:"4,keyasint"`
}

// Limits for the live segments of a repository. Merging normally keeps their number far lower.
const (
	MaxSegments     = 1024   // before cluster version 18
	MaxLiveSegments = 16_000 // from then on; the repository's row must fit a record of a snapshot
)

// Condemnation is a list of objects that garbage collection has marked for deletion. They are treated as absent.
type Condemnation struct {
	Epoch uint64        `cbor:"1,keyasint"`          // log index of the Condemn command
	List  digest.Digest `cbor:"2,keyasint,omitzero"` // digest of the stored list of keys
	Time  time.Time     `cbor:"3,keyasint,omitzero"`
	Claim uint64        `cbor:"4,keyasint,omitempty"` // the collector's lease epoch; the list's key is g/<claim>/<list>
	// Began is the log index at which the mark phase started. The list accounts for all deletes up to that index.
	Began uint64 `cbor:"5,keyasint,omitempty" since:"3"`
	// Sweeping means that the objects may be deleted: the grace period is over, and no older writer relies on them.
	Sweeping bool `cbor:"6,keyasint,omitempty" since:"3"`
	// Keys is the list itself, separated by spaces, if the store had no space for it. The segments may then still name
	// its packs, so the repository is marked Unsure until they have been rewritten.
	Keys string `cbor:"7,keyasint,omitempty" since:"11"`
}

// MaxInlineKeys limits Condemnation.Keys to what fits into a command.
const MaxInlineKeys = 256

// Inline reports whether c is non-nil and its list is stored in Keys.
func (c *Condemnation) Inline() bool { return c != nil && c.Keys != "" }

// Repository is the cluster state of a repository. One without a row has epoch 0 and no segments.
type Repository struct {
	Key       RepositoryKey `cbor:"1,keyasint"`
	Epoch     uint64        `cbor:"2,keyasint"` // advanced by Condemn, and by a Compact that removes entries; fences older completions
	Segments  []Segment     `cbor:"3,keyasint,omitempty"`
	Condemned *Condemnation `cbor:"4,keyasint,omitempty"`
	// Changed is the log index at which the segments last changed, or a replica that relies on them last completed.
	Changed uint64             `cbor:"5,keyasint,omitempty" since:"3"`
	Claim   *Claim             `cbor:"6,keyasint,omitempty" since:"3"` // the lease for garbage collection or scrubbing
	Last    *Collection        `cbor:"7,keyasint,omitempty" since:"3"` // the latest garbage collection run
	Asked   *CollectionRequest `cbor:"8,keyasint,omitempty" since:"3"` // the latest operator request for a run
	Checked *Check             `cbor:"9,keyasint,omitempty" since:"4"` // scrub status
	// Checking means that Claim is held for a scrub or repair, not for garbage collection.
	Checking bool `cbor:"10,keyasint,omitempty" since:"4"`
	// Unsure means that the repository needs reindexing, usually after a recovery from an earlier state (C8). The
	// segments may list packs that no longer exist, and omit others that do. Until a node of the region has reindexed
	// it, writers do not deduplicate against the segments, and garbage collection does not run.
	Unsure bool    `cbor:"11,keyasint,omitempty" since:"9"`
	Repair *Repair `cbor:"12,keyasint,omitempty" since:"10"`

	// Work is what the holder of Claim has last reported. A short job reports nothing.
	Work *RepositoryWork `cbor:"13,keyasint,omitempty" since:"18"`
	// FencedUntil is when a collection stops keeping writers from completing. Its Condemn, or the end of Claim, clears it.
	FencedUntil time.Time `cbor:"14,keyasint,omitzero" since:"18"`
}

// RepositoryWork is the progress of a garbage collection or a scrub. The unit of the counts depends on the phase.
type RepositoryWork struct {
	Phase string `cbor:"1,keyasint"`
	Done  int64  `cbor:"2,keyasint,omitempty"`
	Total int64  `cbor:"3,keyasint,omitempty"` // 0 if it is unknown
}

// Due reports whether an operator has requested a garbage collection run that has not happened yet.
func (r *Repository) Due() bool {
	return r.Asked != nil && (r.Last == nil || r.Last.Asked < r.Asked.Index)
}

// Tombstone records a deleted replica for garbage collection.
type Tombstone struct {
	Repository RepositoryKey `cbor:"1,keyasint"`
	Index      uint64        `cbor:"2,keyasint"` // log index of the removal
	Disk       DiskID        `cbor:"3,keyasint"`
	Root       digest.Digest `cbor:"4,keyasint,omitzero"` // zero if the replica never completed
	Time       time.Time     `cbor:"5,keyasint,omitzero"`
	Table      digest.Digest `cbor:"6,keyasint,omitzero" since:"3"` // zero if Root is zero
	// Kept means that the replica's data stays in the store, as a source for repairs. That ends when a remaining replica
	// of the disk has been read back in full after Index, or when the disk is deleted (D13).
	Kept bool `cbor:"7,keyasint,omitempty" since:"14"`
	// Leases is set if a kept replica was incomplete; see Epochs. It is a pointer so that Tombstone stays comparable.
	Leases *[]uint64 `cbor:"8,keyasint,omitempty" since:"14"`
	Size   int64     `cbor:"9,keyasint,omitempty" since:"14"` // of the disk; zero if Root is zero
}

// Epochs returns the leases of a kept replica that was incomplete. No segment lists their packs.
func (t *Tombstone) Epochs() []uint64 {
	if t.Leases == nil {
		return nil
	}
	return *t.Leases
}

// LeaseHistory lists the latest leases under which this cluster may have written to a repository. An object with any
// other epoch above Since comes from another writer, such as a clone of a node.
type LeaseHistory struct {
	Repository RepositoryKey  `cbor:"1,keyasint"`
	Since      uint64         `cbor:"2,keyasint,omitempty"` // the highest epoch that was dropped from Leases
	Leases     []GrantedLease `cbor:"3,keyasint,omitempty"` // oldest first, at most MaxLeaseHistory
}

// GrantedLease is an entry of a LeaseHistory.
type GrantedLease struct {
	Epoch      uint64 `cbor:"1,keyasint"`
	Collection bool   `cbor:"2,keyasint,omitempty"` // for garbage collection, which writes no checkpoint or version record
}

// MaxLeaseHistory limits LeaseHistory.Leases. With the default schedules, an idle repository fills it in about 2 months.
const MaxLeaseHistory = 512

// CollectionState is the state of a garbage collection run.
type CollectionState string

// The states of a run.
const (
	CollectionWaiting CollectionState = "Waiting" // objects are marked for deletion; the grace period is running
	CollectionDone    CollectionState = "Done"
	CollectionDryRun  CollectionState = "DryRun"  // garbage was counted, but not marked
	CollectionStopped CollectionState = "Stopped" // ended before all garbage was deleted; see Reason
)

// CollectionReason specifies why a run stopped, so that an operator can act on it.
type CollectionReason string

// The reasons. Values may only be added.
const (
	CollectionUnaccounted CollectionReason = "Unaccounted" // too much garbage is not explained by deletes; needs an operator
	CollectionUnreadable  CollectionReason = "Unreadable"  // a live manifest cannot be read completely
	CollectionLost        CollectionReason = "Lost"        // a live pack is missing or has the wrong size
	CollectionListing     CollectionReason = "Listing"     // the listing failed, or too many objects are missing from it
	CollectionForeign     CollectionReason = "Foreign"     // the store is newer than the state, or belongs to another cluster
	CollectionStore       CollectionReason = "Store"       // the store failed
	CollectionBusy        CollectionReason = "Busy"        // new replicas kept completing during the mark phase
	CollectionFailed      CollectionReason = "Failed"
)

// DefragmentObstacle is why a garbage collection has left scattered data as it is, or has not looked for any.
type DefragmentObstacle string

// The obstacles. Values may only be added.
const (
	DefragmentDisabled     DefragmentObstacle = "Disabled"     // in the node's configuration
	DefragmentUpgrading    DefragmentObstacle = "Upgrading"    // the cluster version is below 18
	DefragmentPurge        DefragmentObstacle = "Purge"        // a purge does not defragment
	DefragmentKeepsDeleted DefragmentObstacle = "KeepsDeleted" // the bucket has versioning or Object Lock
	DefragmentNoSpace      DefragmentObstacle = "NoSpace"
	DefragmentPostponed    DefragmentObstacle = "Postponed"  // the previous run has stopped, or the bucket's settings were unreadable
	DefragmentNoKey        DefragmentObstacle = "NoKey"      // the data key is unavailable
	DefragmentUnreadable   DefragmentObstacle = "Unreadable" // some of the data is damaged
	DefragmentRunLimit     DefragmentObstacle = "RunLimit"   // the next run continues
)

// Collection is one garbage collection run on a repository. Byte counts refer to stored objects.
type Collection struct {
	Claim   uint64           `cbor:"1,keyasint,omitempty"` // lease epoch
	State   CollectionState  `cbor:"2,keyasint"`
	Reason  CollectionReason `cbor:"3,keyasint,omitempty"`
	Message string           `cbor:"4,keyasint,omitempty"`
	Began   time.Time        `cbor:"5,keyasint,omitzero"` // by the cluster clock
	Ended   time.Time        `cbor:"6,keyasint,omitzero"`
	Asked   uint64           `cbor:"7,keyasint,omitempty"` // index of the newest request that this run fulfills

	Objects        int64 `cbor:"8,keyasint,omitempty"`  // objects listed
	Bytes          int64 `cbor:"9,keyasint,omitempty"`  // total size of the listed objects
	Live           int64 `cbor:"10,keyasint,omitempty"` // stored bytes of live chunks
	GarbageObjects int64 `cbor:"11,keyasint,omitempty"` // marked for deletion
	GarbageBytes   int64 `cbor:"12,keyasint,omitempty"`
	Unaccounted    int64 `cbor:"13,keyasint,omitempty"` // garbage packs that no delete explains
	Compacted      int64 `cbor:"14,keyasint,omitempty"` // bytes of packs whose live part was moved
	Written        int64 `cbor:"15,keyasint,omitempty"` // bytes of new packs

	// Unerased says what a purge had to leave in the store. It is empty if there is nothing.
	Unerased string `cbor:"16,keyasint,omitempty" since:"14"`
	// More means that the run has reached one of its limits, so the next one will find more garbage.
	More bool `cbor:"17,keyasint,omitempty" since:"18"`
	// Defragmented counts the bytes of current versions that were rewritten in disk order or, in a dry run, would be.
	Defragmented int64              `cbor:"18,keyasint,omitempty" since:"18"`
	Obstacle     DefragmentObstacle `cbor:"19,keyasint,omitempty" since:"18"`
}

// Held reports whether the run needs an operator. No further run starts until one is requested.
func (c *Collection) Held() bool {
	return c.State == CollectionStopped && (c.Reason == CollectionUnaccounted || c.Reason == CollectionForeign)
}

// CollectionRequest is an operator's request for a garbage collection run.
type CollectionRequest struct {
	Index  uint64    `cbor:"1,keyasint"` // log index of the request
	Time   time.Time `cbor:"2,keyasint,omitzero"`
	DryRun bool      `cbor:"3,keyasint,omitempty"`
	Accept bool      `cbor:"4,keyasint,omitempty"` // also delete garbage that no delete explains
	By     string    `cbor:"5,keyasint,omitempty"`
	Purge  bool      `cbor:"6,keyasint,omitempty" since:"6"` // repack every pack that contains any garbage
}

// Check is the scrub status of a repository. Each scrub pass checks that every object exists with the expected size,
// then verifies the next range of packs, in ID order. A cycle is complete when the passes have covered all IDs.
type Check struct {
	Claim   uint64    `cbor:"1,keyasint,omitempty"` // lease epoch of the latest pass
	Began   time.Time `cbor:"2,keyasint,omitzero"`  // start of the latest pass, by the cluster clock
	Ended   time.Time `cbor:"3,keyasint,omitzero"`
	More    bool      `cbor:"4,keyasint,omitempty"` // the pass yielded to other work; the next is due immediately
	Failed  bool      `cbor:"5,keyasint,omitempty"` // the pass or a repair failed; see Message
	Message string    `cbor:"6,keyasint,omitempty"`

	Cursor    uint32    `cbor:"7,keyasint,omitempty"` // packs with an ID prefix below this are done in this cycle
	Round     time.Time `cbor:"8,keyasint,omitzero"`  // start of the current cycle
	Whole     time.Time `cbor:"9,keyasint,omitzero"`  // end of the last complete cycle
	Packs     int64     `cbor:"10,keyasint,omitempty"`
	ReadPacks int64     `cbor:"11,keyasint,omitempty"` // in the latest pass
	ReadBytes int64     `cbor:"12,keyasint,omitempty"`

	Found    CheckCounts `cbor:"13,keyasint,omitzero"`  // in the latest pass
	Repaired int64       `cbor:"14,keyasint,omitempty"` // replicas repaired by the latest pass
	// Damaged lists up to MaxDamaged corrupt or missing objects that could not be repaired. Every pass rereads them, so
	// they are reported until they are repaired. Writers treat their content as absent.
	Damaged  []digest.Digest `cbor:"15,keyasint,omitempty"`
	LastBad  time.Time       `cbor:"16,keyasint,omitzero"`  // when a pass last found damage
	Repairs  int64           `cbor:"17,keyasint,omitempty"` // replicas repaired by all passes
	Finished int64           `cbor:"18,keyasint,omitempty"` // completed cycles
}

// MaxDamaged limits Check.Damaged.
const MaxDamaged = 64

// CheckCounts counts the findings of a scrub, by kind.
type CheckCounts struct {
	Lost      int64 `cbor:"1,keyasint,omitempty"`
	Damaged   int64 `cbor:"2,keyasint,omitempty"`
	Unindexed int64 `cbor:"3,keyasint,omitempty"`
	Unknown   int64 `cbor:"4,keyasint,omitempty"`
	Orphaned  int64 `cbor:"5,keyasint,omitempty"`
}

// Bad returns the number of findings that need a repair or an operator's attention.
func (c CheckCounts) Bad() int64 { return c.Lost + c.Damaged + c.Unindexed + c.Unknown }

// Add returns the sum of both.
func (c CheckCounts) Add(d CheckCounts) CheckCounts {
	return CheckCounts{c.Lost + d.Lost, c.Damaged + d.Damaged, c.Unindexed + d.Unindexed, c.Unknown + d.Unknown, c.Orphaned + d.Orphaned}
}
