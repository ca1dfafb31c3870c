package gallery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/internal/digest"
)

// ReplicaState is the state of a replica.
type ReplicaState string

// The states of a replica. A replica leaves Completed only through a repair, a delete or a lost object (D6).
const (
	ReplicaUnknown     ReplicaState = "Unknown" // requested, but not started or queued again
	ReplicaReplicating ReplicaState = "Replicating"
	ReplicaCompleted   ReplicaState = "Completed"
	ReplicaFailed      ReplicaState = "Failed"
	ReplicaRetiring    ReplicaState = "Retiring" // complete but no longer needed; kept as a source until another is Completed (D11)
)

// Reason explains to an operator why a replica is missing.
type Reason string

// The reasons. Values may only be added.
const (
	ReasonNoSource         Reason = "NoSource" // no region has a complete replica
	ReasonNoStore          Reason = "NoStore"  // the region has no store of the class
	ReasonStoreFull        Reason = "StoreFull"
	ReasonStoreForbidden   Reason = "StoreForbidden"
	ReasonStoreUnavailable Reason = "StoreUnavailable"
	ReasonDamaged          Reason = "Damaged"
	ReasonUnreachable      Reason = "Unreachable"
	ReasonVerification     Reason = "VerificationFailed"
	ReasonTimedOut         Reason = "TimedOut"
	ReasonLost             Reason = "Lost"
	ReasonKeyUnavailable   Reason = "EncryptionKeyUnavailable"
	ReasonInternal         Reason = "Internal"
	ReasonSourceForbidden  Reason = "SourceForbidden" // an import was denied by policy or by its source
	ReasonSourceMissing    Reason = "SourceMissing"
	ReasonSourceInvalid    Reason = "SourceInvalid" // not a readable disk image, or too large
	ReasonLimitExceeded    Reason = "LimitExceeded" // a mirror's file exceeds a quota or a size limit
)

// Progress counts the bytes of one replication. It never decreases within one lease epoch (D6).
type Progress struct {
	Total int64 `cbor:"1,keyasint,omitempty"` // stored size of the complete replica
	Have  int64 `cbor:"2,keyasint,omitempty"` // already present at the destination
	Sent  int64 `cbor:"3,keyasint,omitempty"`
	Left  int64 `cbor:"4,keyasint,omitempty"`
}

// ReplicaKey identifies a replica by disk, region and slot.
type ReplicaKey struct {
	Disk   DiskID     `cbor:"1,keyasint"`
	Region RegionName `cbor:"2,keyasint"`
	Slot   int        `cbor:"3,keyasint"`
}

// String returns disk@region/slot.
func (k ReplicaKey) String() string { return fmt.Sprintf("%s@%s/%d", k.Disk, k.Region, k.Slot) }

// Replica is a requested or existing copy of a disk in one slot of a region.
type Replica struct {
	Key       ReplicaKey    `cbor:"1,keyasint"`
	Domain    Domain        `cbor:"2,keyasint"`
	Store     StoreID       `cbor:"3,keyasint,omitempty"` // empty: no store fits (ReasonNoStore)
	State     ReplicaState  `cbor:"4,keyasint"`
	Claim     *Claim        `cbor:"5,keyasint,omitempty"`
	Tried     []uint64      `cbor:"6,keyasint,omitempty"` // epochs of ended leases, oldest first; their packs can be reused
	Progress  Progress      `cbor:"7,keyasint,omitzero"`
	Source    string        `cbor:"8,keyasint,omitempty"` // the replication source, for display
	Reason    Reason        `cbor:"9,keyasint,omitempty"`
	LastError string        `cbor:"10,keyasint,omitempty"`
	Attempts  int           `cbor:"11,keyasint,omitempty"` // leases granted since it was requested or lost
	NextRetry time.Time     `cbor:"12,keyasint,omitzero"`
	Started   time.Time     `cbor:"13,keyasint,omitzero"`            // start of the first attempt
	Finished  time.Time     `cbor:"14,keyasint,omitzero"`            // when it became Completed
	Table     digest.Digest `cbor:"15,keyasint,omitzero"`            // frame table; kept if the replica is lost, as parts may remain
	Stored    int64         `cbor:"16,keyasint,omitempty"`           // bytes that this replica added to its repository
	Wanted    time.Time     `cbor:"17,keyasint,omitzero"`            // when a version first requested it
	Priority  Priority      `cbor:"18,keyasint,omitempty" since:"3"` // highest among the versions that need it; empty means normal
	Paused    *Pause        `cbor:"19,keyasint,omitempty" since:"3"` // if set, no lease is granted; transferred data is kept

	CopiedLocally int64 `cbor:"50,keyasint,omitempty" since:"10"` // the part of Progress.Sent that came from the same region
	Spreading     bool  `cbor:"51,keyasint,omitempty" since:"17"` // it is a move without a drain
	// Displaced means that it shares a store or zone because a separate store had no node. It moves when that one is back.
	Displaced bool `cbor:"60,keyasint,omitempty" since:"19"`
	// Alerted means that the activity log has an alert about its failure, and none about its recovery yet.
	Alerted bool `cbor:"70,keyasint,omitempty" since:"20"`
}

// Whole reports whether the replica is complete and can be read.
func (r *Replica) Whole() bool { return r.State == ReplicaCompleted || r.State == ReplicaRetiring }

// Remains reports whether the replica was complete once but no longer is, so that parts of it may still be stored.
func (r *Replica) Remains() bool { return !r.Whole() && r.Store != "" && !r.Table.IsZero() }

// Damaged reports whether the replica was complete once, and is known to have corrupt or missing data.
func (r *Replica) Damaged() bool { return r.Whole() && r.Reason == ReasonDamaged || r.Remains() }

// Epochs returns the epochs of an incomplete replica's leases, whose packs no segment lists yet.
func (r *Replica) Epochs() []uint64 {
	if r.Claim == nil {
		return r.Tried
	}
	return append(slices.Clone(r.Tried), r.Claim.Epoch)
}

// Repository returns the repository that holds the replica.
func (r *Replica) Repository() RepositoryKey {
	return RepositoryKey{r.Store, r.Key.Final().Slot, r.Domain}
}

// MaxLastError limits Replica.LastError, in bytes.
const MaxLastError = 512

// ErrorText prepares an error message for the Raft log. It replaces invalid UTF-8, which may come from external input,
// and truncates the result to MaxLastError bytes.
func ErrorText(s string) string {
	s = strings.ToValidUTF8(s, "?")
	if len(s) <= MaxLastError {
		return s
	}
	const more = "..."
	return cut(s, MaxLastError-len(more)) + more
}
