package gallery

import "loggia/internal/digest"

// Condition returns the store's effective state and its reason. A store that no node serves is unavailable,
// whatever was last reported about it.
func (s *Store) Condition() (StoreState, string) {
	if s.Unserved != "" {
		return StoreUnavailable, s.Unserved
	}
	return s.State, s.Reason
}

// AcceptsReplicas reports whether new replicas may be placed on the store.
func (s *Store) AcceptsReplicas() bool { return s.Unserved == "" && !s.Draining }

// Path returns REGION/NAME.
func (s *Store) Path() string { return string(s.Region) + "/" + s.Name }

// Move returns the key of the temporary replica that copies k off a draining store.
// When that replica completes, it replaces k.
func (k ReplicaKey) Move() ReplicaKey {
	k.Slot += MaxSlot
	return k
}

// IsMove reports whether k was returned by Move.
func (k ReplicaKey) IsMove() bool { return k.Slot > MaxSlot }

// Final returns the key that the replica has once it is complete. It is the inverse of Move.
func (k ReplicaKey) Final() ReplicaKey {
	if k.IsMove() {
		k.Slot -= MaxSlot
	}
	return k
}

// NeedDistinctZones reports whether two slots belong to the same zone-redundant replica.
func NeedDistinctZones(a, b int) bool {
	return a > zonalSlots && b > zonalSlots && (a-zonalSlots-1)/ZonesPerReplica == (b-zonalSlots-1)/ZonesPerReplica
}

// Repair records that a read found corruption in a repository. It is removed by a scrub that leaves no damage.
type Repair struct {
	Index  uint64          `cbor:"1,keyasint"`           // log index of the latest report
	Queued bool            `cbor:"2,keyasint,omitempty"` // false: a scrub ran and could not repair everything
	Packs  []digest.Digest `cbor:"3,keyasint,omitempty"` // to verify; at most MaxDamaged
}

// RepairQueued reports whether the repository waits for a scrub because a read found corruption.
func (r *Repository) RepairQueued() bool { return r.Repair != nil && r.Repair.Queued }
