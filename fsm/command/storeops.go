package command

import (
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

// StoreOperationsSince is the cluster version that added draining, tracking of served stores and read repair.
const StoreOperationsSince = feature.StoreOperations

func storeOperationDefs() []Def {
	return from(StoreOperationsSince,
		def[StoreDrain, *StoreDrain, noValue](KindStoreDrain, "store.drain"),
		report[StoresServed, *StoresServed, noValue](KindStoresServed, "store.served"),
		report[ReplicaDamaged, *ReplicaDamaged, noValue](KindReplicaDamaged, "replica.damaged"),
	)
}

// StoreDrain starts or cancels moving all replicas of a store to the region's other stores.
// It fails with ErrNotAllowed if a replica has nowhere to go.
type StoreDrain struct {
	ID     gallery.StoreID `cbor:"1,keyasint"`
	Cancel bool            `cbor:"2,keyasint,omitempty"`
}

// StoresServed replaces the set of stores that a node serves. The leader sends it for a node that does not respond.
type StoresServed struct {
	Node   gallery.NodeID    `cbor:"1,keyasint"`
	Stores []gallery.StoreID `cbor:"2,keyasint,omitempty"`
	Faults []StoreFault      `cbor:"3,keyasint,omitempty"`
}

// StoreFault is the reason why a node does not serve a store.
type StoreFault struct {
	ID     gallery.StoreID `cbor:"1,keyasint"`
	Reason string          `cbor:"2,keyasint"`
}

// ReplicaDamaged reports that a read found corruption in a replica, and queues a repair of its repository. A complete
// replica stays complete until a scrub confirms the damage. It fails with ErrNotFound if the replica is no longer on
// that store.
type ReplicaDamaged struct {
	Replica gallery.ReplicaKey `cbor:"1,keyasint"`
	Store   gallery.StoreID    `cbor:"2,keyasint"`
	Packs   []digest.Digest    `cbor:"3,keyasint,omitempty"` // empty if the index itself is damaged
}

func (*StoreDrain) Kind() Kind     { return KindStoreDrain }
func (*StoresServed) Kind() Kind   { return KindStoresServed }
func (*ReplicaDamaged) Kind() Kind { return KindReplicaDamaged }

func (c *StoreDrain) Check() error { return checkID("id", c.ID) }

func (c *StoresServed) Check() error {
	for _, f := range c.Faults {
		if len(f.Reason) > gallery.MaxLastError {
			return invalid("faults.reason", "must be at most %d bytes", gallery.MaxLastError)
		}
	}
	return checkID("node", c.Node)
}

func (c *ReplicaDamaged) Check() error {
	if len(c.Packs) > gallery.MaxDamaged {
		return invalid("packs", "at most %d", gallery.MaxDamaged)
	}
	return first(checkReplica(c.Replica), checkID("store", c.Store))
}

func (c *StoreDrain) Action(Resolver) Action { return clusterTarget("stores", c.ID).write() }
