package command

import (
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

const (
	KindReplicaClaim      Kind = 100
	KindReplicaCheckpoint Kind = 101
	KindReplicaComplete   Kind = 102
	KindReplicaFail       Kind = 103
	KindReplicaRelease    Kind = 104
	KindReplicaMarkLost   Kind = 105
	KindReplicaDamaged    Kind = 252
	KindReplicaAdopt      Kind = 440
	KindReplicaRepaired   Kind = 730
	KindReplicaReadBack   Kind = 731
)

var replicaDefs = []Def{
	declare[ReplicaClaim, ReplicaGranted]("replica.claim", feature.Initial, byAnyNode),
	declare[ReplicaCheckpoint, Checkpointed]("replica.checkpoint", feature.Initial, byAnyNode),
	declare[ReplicaComplete, gallery.Replica]("replica.complete", feature.Initial, byAnyNode),
	declare[ReplicaFail, gallery.Replica]("replica.fail", feature.Initial, byAnyNode),
	declare[ReplicaRelease, noValue]("replica.release", feature.Initial, byAnyNode),
	declare[ReplicaMarkLost, gallery.Replica]("replica.markLost", feature.Initial, byAnyNode),
	declare[ReplicaDamaged, noValue]("replica.damaged", feature.StoreOperations, byAnyNode),
	declare[ReplicaAdopt, noValue]("replica.adopt", feature.Adoption, byAnyNode),
	declare[ReplicaRepaired, noValue]("replica.repaired", feature.DamageByReplica, byAnyNode),
	declare[ReplicaReadBack, noValue]("replica.readBack", feature.KeptCopies, byAnyNode),
}

// ReplicaClaim requests the lease on an incomplete replica. The lease's epoch is the entry's index. A node can replace
// its own lease at any time. Another node's lease causes ErrClaimed until ExpireClaims ends it. Its result is
// *ReplicaGranted.
type ReplicaClaim struct {
	Replica gallery.ReplicaKey `cbor:"1,keyasint"`
	Node    gallery.NodeID     `cbor:"2,keyasint"`
	Lease   time.Duration      `cbor:"3,keyasint"`
	Source  string             `cbor:"4,keyasint,omitempty"`
}

// ReplicaGranted holds the replica with its new lease, and the epoch of the repository that it writes to.
type ReplicaGranted struct {
	Replica         gallery.Replica `cbor:"1,keyasint"`
	RepositoryEpoch uint64          `cbor:"2,keyasint,omitempty"`
}

// ClaimProgress is the progress of the replication whose lease has the given epoch.
type ClaimProgress struct {
	Epoch    uint64           `cbor:"1,keyasint"`
	Progress gallery.Progress `cbor:"2,keyasint,omitzero"`
	Source   string           `cbor:"3,keyasint,omitempty"`
}

// ReplicaCheckpoint renews all leases of a node, whether they are listed or not, and stores the progress of the listed
// ones. It is the only periodic progress report in the Raft log (M8). Progress never goes backwards within an epoch
// (D6). Its result is *Checkpointed.
type ReplicaCheckpoint struct {
	Node   gallery.NodeID  `cbor:"1,keyasint"`
	Lease  time.Duration   `cbor:"2,keyasint"`
	Claims []ClaimProgress `cbor:"3,keyasint,omitempty"`
}

// MaxCheckpoint bounds the claims listed in one checkpoint.
const MaxCheckpoint = 256

// Checkpointed lists the reported epochs whose leases the node no longer holds (D5). The node must stop those workers.
type Checkpointed struct {
	Stale []uint64 `cbor:"1,keyasint,omitempty"`
}

// ReplicaComplete marks a replica as Completed. It fails with ErrStaleClaim or ErrStaleRepository if an epoch is
// outdated (D5), and with ErrVerification if Root differs from the disk's. Its result is the *gallery.Replica.
type ReplicaComplete struct {
	Replica         gallery.ReplicaKey `cbor:"1,keyasint"`
	Epoch           uint64             `cbor:"2,keyasint"`
	RepositoryEpoch uint64             `cbor:"3,keyasint,omitempty"`
	Root            digest.Digest      `cbor:"4,keyasint"`
	Table           digest.Digest      `cbor:"5,keyasint"`
	Stored          int64              `cbor:"6,keyasint,omitempty"` // bytes that this replica added to the store
	Progress        gallery.Progress   `cbor:"7,keyasint,omitzero"`
	Add             []gallery.Segment  `cbor:"8,keyasint,omitempty"`
	Remove          []digest.Digest    `cbor:"9,keyasint,omitempty"`

	CopiedLocally int64 `cbor:"50,keyasint,omitempty" since:"10"` // see gallery.Replica
	// MoreSegments makes the command only change the live segments, because they do not all fit into one. Another follows.
	MoreSegments bool `cbor:"51,keyasint,omitempty" since:"18"`
}

// ReplicaFail ends a lease with a failure. Replication is retried at NextRetry. Its result is the *gallery.Replica.
type ReplicaFail struct {
	Replica   gallery.ReplicaKey `cbor:"1,keyasint"`
	Epoch     uint64             `cbor:"2,keyasint"`
	Reason    gallery.Reason     `cbor:"3,keyasint"`
	Error     string             `cbor:"4,keyasint,omitempty"` // at most gallery.MaxLastError bytes
	NextRetry time.Time          `cbor:"5,keyasint,omitzero"`
	Progress  gallery.Progress   `cbor:"6,keyasint,omitzero"`
	// Final fails a replica that no node has claimed, such as one in an unreachable region. Epoch must be 0, and the
	// replica must have no lease.
	Final bool `cbor:"7,keyasint,omitempty"`
}

// ReplicaRelease gives up a lease without a failure, for example when a node shuts down.
type ReplicaRelease struct {
	Replica  gallery.ReplicaKey `cbor:"1,keyasint"`
	Epoch    uint64             `cbor:"2,keyasint"`
	Progress gallery.Progress   `cbor:"3,keyasint,omitzero" since:"6"` // zero keeps the last reported progress
}

// ReplicaMarkLost resets a complete replica to Unknown, because some of its objects are lost or damaged. If it was the
// last complete one, the disk's replicas get the reason NoSource. Its result is the *gallery.Replica. Only releases up to
// 0.5.0 propose it; a repair now leaves the replica complete.
type ReplicaMarkLost struct {
	Replica gallery.ReplicaKey `cbor:"1,keyasint"`
	Reason  gallery.Reason     `cbor:"2,keyasint"`
	Error   string             `cbor:"3,keyasint,omitempty"`
	// Spare makes the command fail with ErrNotAllowed for the last complete replica of a disk (D11). Automatic repairs
	// set it.
	Spare bool `cbor:"4,keyasint,omitempty" since:"5"`
}

func (*ReplicaClaim) Kind() Kind      { return KindReplicaClaim }
func (*ReplicaCheckpoint) Kind() Kind { return KindReplicaCheckpoint }
func (*ReplicaComplete) Kind() Kind   { return KindReplicaComplete }
func (*ReplicaFail) Kind() Kind       { return KindReplicaFail }
func (*ReplicaRelease) Kind() Kind    { return KindReplicaRelease }
func (*ReplicaMarkLost) Kind() Kind   { return KindReplicaMarkLost }

func (c *ReplicaClaim) Check() error {
	return first(checkReplica(c.Replica), checkID("node", c.Node), checkLease("lease", c.Lease, MaxLease), checkSource(c.Source))
}

func (c *ReplicaCheckpoint) Check() error {
	if len(c.Claims) > MaxCheckpoint {
		return invalid("claims", "at most %d", MaxCheckpoint)
	}
	for _, p := range c.Claims {
		if err := first(positive("claims.epoch", p.Epoch), checkProgress(p.Progress), checkSource(p.Source)); err != nil {
			return err
		}
	}
	return first(checkID("node", c.Node), checkLease("lease", c.Lease, MaxLease))
}

func (c *ReplicaComplete) Check() error {
	if c.Root.IsZero() || c.Table.IsZero() {
		return invalid("root", "root and table are required")
	}
	return first(checkReplica(c.Replica), positive("epoch", c.Epoch), checkBytes("stored", c.Stored),
		checkProgress(c.Progress), checkSegments(c.Add, c.Remove))
}

func (c *ReplicaFail) Check() error {
	if c.Final != (c.Epoch == 0) {
		return invalid("epoch", "the claim's, or 0 with final")
	}
	if c.NextRetry.After(maxTime) {
		return invalid("nextRetry", "before %s", maxTime.Format(time.DateOnly))
	}
	return first(checkReplica(c.Replica), checkReason(c.Reason, c.Error), checkProgress(c.Progress))
}

func (c *ReplicaRelease) Check() error {
	return first(checkReplica(c.Replica), positive("epoch", c.Epoch), checkProgress(c.Progress))
}

func (c *ReplicaMarkLost) Check() error {
	return first(checkReplica(c.Replica), checkReason(c.Reason, c.Error))
}

func checkReason(r gallery.Reason, text string) error {
	if r == "" || len(r) > 64 {
		return invalid("reason", "must be 1 to 64 bytes")
	}
	if len(text) > gallery.MaxLastError {
		return invalid("error", "must be at most %d bytes", gallery.MaxLastError)
	}
	return nil
}

func checkSource(s string) error {
	if len(s) > 256 {
		return invalid("source", "must be at most 256 bytes")
	}
	return nil
}

func checkProgress(p gallery.Progress) error {
	return first(checkBytes("progress.total", p.Total), checkBytes("progress.have", p.Have),
		checkBytes("progress.sent", p.Sent), checkBytes("progress.left", p.Left))
}

// ReplicaAdopt completes an unreadable replica on a store whose index has all of its chunks.
// Errors: ErrNotFound, ErrStaleRepository, and ErrConflict if the replica is readable, claimed or not allowed there.
type ReplicaAdopt struct {
	Replica         gallery.ReplicaKey `cbor:"1,keyasint"`
	Store           gallery.StoreID    `cbor:"2,keyasint"`
	RepositoryEpoch uint64             `cbor:"3,keyasint,omitempty"` // when the index was read
}

func (*ReplicaAdopt) Kind() Kind { return KindReplicaAdopt }

func (c *ReplicaAdopt) Check() error {
	return first(checkReplica(c.Replica), checkID("store", c.Store))
}

// ReplicaDamaged reports corrupt or missing data in a replica, and queues a repair of its repository. A complete replica
// stays complete. It fails with ErrNotFound if the replica is no longer on that store.
type ReplicaDamaged struct {
	Replica gallery.ReplicaKey `cbor:"1,keyasint"`
	Store   gallery.StoreID    `cbor:"2,keyasint"`
	Packs   []digest.Digest    `cbor:"3,keyasint,omitempty"` // empty if the index itself is damaged
	// Claim is set by the scrub that holds this lease on the repository. No further scrub is then needed to confirm the damage.
	Claim uint64 `cbor:"4,keyasint,omitempty" since:"14"`
}

func (*ReplicaDamaged) Kind() Kind { return KindReplicaDamaged }

func (c *ReplicaDamaged) Check() error {
	if len(c.Packs) > gallery.MaxDamaged {
		return invalid("packs", "at most %d", gallery.MaxDamaged)
	}
	return first(checkReplica(c.Replica), checkID("store", c.Store))
}

// ReplicaRepaired reports that no known damage affects a replica any more, although its repository may have some. Claim
// is the lease on that repository. It has no effect if damage was reported since that lease was granted.
// Errors: ErrNotFound, ErrStaleClaim.
type ReplicaRepaired struct {
	Replica gallery.ReplicaKey `cbor:"1,keyasint"`
	Claim   uint64             `cbor:"2,keyasint"`
	// Twin, if set, is another disk that has the same content and is intact in that repository. It is set when only the
	// replica's frame table is damaged, and the replica's disk then takes over the frame table of Twin. The command has
	// no effect in that case if the disk has another healthy replica, because that replica uses the old table.
	Twin gallery.DiskID `cbor:"3,keyasint,omitempty"`
}

func (*ReplicaRepaired) Kind() Kind { return KindReplicaRepaired }

func (c *ReplicaRepaired) Check() error {
	return first(checkReplica(c.Replica), positive("claim", c.Claim))
}

// ReplicaReadBack reports that all data of a replica was read from its store and verified. It releases the disk's copies
// that were kept up to the index Began (D13). Errors: ErrNotFound if the replica is no longer on that store, and
// ErrConflict if it is not healthy.
type ReplicaReadBack struct {
	Replica gallery.ReplicaKey `cbor:"1,keyasint"`
	Store   gallery.StoreID    `cbor:"2,keyasint"`
	Began   uint64             `cbor:"3,keyasint"` // a log index that was applied before the first read

	// Failed reports instead that the replica could not be read. The disk's copies that are marked for deletion are kept again.
	Failed bool `cbor:"4,keyasint,omitempty" since:"20"`
}

func (*ReplicaReadBack) Kind() Kind { return KindReplicaReadBack }

func (c *ReplicaReadBack) Check() error {
	return first(checkReplica(c.Replica), checkID("store", c.Store), positive("began", c.Began))
}
