package command

import (
	"encoding/json"

	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindStorePut      Kind = 30
	KindStoreSetState Kind = 31
	KindStoreRemove   Kind = 32
	KindStoreDrain    Kind = 250
	KindStoresServed  Kind = 251
)

var storeDefs = []Def{
	declare[StorePut, gallery.Store]("store.put", feature.Initial, byAnyNode),
	declare[StoreSetState, noValue]("store.setState", feature.Initial, byAnyNode),
	declare[StoreRemove, RegionRemoved]("store.remove", feature.Initial, byUser),
	declare[StoreDrain, noValue]("store.drain", feature.StoreOperations, byUser),
	declare[StoresServed, noValue]("store.served", feature.StoreOperations, byAnyNode),
}

// StorePut adds a store to its region or updates it. The region, zone, class and kind cannot change (ErrImmutable).
// Replicas that were waiting for a store are placed. Its result is the *gallery.Store.
type StorePut struct {
	Store gallery.Store `cbor:"1,keyasint"`
}

// StoreSetState reports a store's health and capacity.
type StoreSetState struct {
	ID        gallery.StoreID    `cbor:"1,keyasint"`
	State     gallery.StoreState `cbor:"2,keyasint"`
	Reason    string             `cbor:"3,keyasint,omitempty"`
	Capacity  gallery.Capacity   `cbor:"4,keyasint,omitzero"`
	Abilities []byte             `cbor:"5,keyasint,omitempty"` // empty keeps the stored value
	// Access is the sender's verdict. If it is set, apply ignores State and Reason, and derives them from all verdicts.
	Access *gallery.StoreAccess `cbor:"6,keyasint,omitempty" since:"20"`
}

// StoreRemove removes a store. It fails with ErrInUse while the store has a replica or an open upload. Lost skips that
// check, and the store's replicas are created again in the region's other stores. Its result is *RegionRemoved.
type StoreRemove struct {
	ID   gallery.StoreID `cbor:"1,keyasint"`
	Lost bool            `cbor:"2,keyasint,omitempty"`
	// KeepLastCopies makes Lost fail with ErrInUse if a version or snapshot has no readable copy on another store.
	KeepLastCopies bool `cbor:"3,keyasint,omitempty" since:"10"`
}

func (*StorePut) Kind() Kind      { return KindStorePut }
func (*StoreSetState) Kind() Kind { return KindStoreSetState }
func (*StoreRemove) Kind() Kind   { return KindStoreRemove }

func (c *StorePut) Check() error { return c.Store.Validate() }

func (c *StoreSetState) Check() error {
	if !c.State.Valid() {
		return invalid("state", "ok, full, unavailable or forbidden")
	}
	if len(c.Reason) > gallery.MaxLastError {
		return invalid("reason", "must be at most %d bytes", gallery.MaxLastError)
	}
	if c.Access != nil {
		if err := c.Access.Validate(); err != nil {
			return err
		}
	}
	if len(c.Abilities) > gallery.MaxAbilities || len(c.Abilities) > 0 && !json.Valid(c.Abilities) {
		return invalid("abilities", "JSON of at most %d bytes", gallery.MaxAbilities)
	}
	return first(checkID("id", c.ID), checkBytes("capacity.total", c.Capacity.Total), checkBytes("capacity.free", c.Capacity.Free),
		checkBytes("capacity.reserve", c.Capacity.Reserve))
}

func (c *StoreRemove) Check() error { return checkID("id", c.ID) }

func (c *StoreRemove) Action(Resolver) Action { return clusterTarget("stores", c.ID).delete() }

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

func (*StoreDrain) Kind() Kind   { return KindStoreDrain }
func (*StoresServed) Kind() Kind { return KindStoresServed }

func (c *StoreDrain) Check() error { return checkID("id", c.ID) }

func (c *StoresServed) Check() error {
	for _, f := range c.Faults {
		if len(f.Reason) > gallery.MaxLastError {
			return invalid("faults.reason", "must be at most %d bytes", gallery.MaxLastError)
		}
	}
	return checkID("node", c.Node)
}

func (c *StoreDrain) Action(Resolver) Action { return clusterTarget("stores", c.ID).write() }
