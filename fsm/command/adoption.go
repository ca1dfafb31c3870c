package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

// AdoptionSince is the cluster version from which a recovered cluster finds replicas that have moved to another store.
const AdoptionSince = feature.Adoption

// KindReplicaAdopt is the kind of ReplicaAdopt.
const KindReplicaAdopt Kind = 440

func adoptionDefs() []Def {
	return from(AdoptionSince, report[ReplicaAdopt, *ReplicaAdopt, noValue](KindReplicaAdopt, "replica.adopt"))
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
