package command

import (
	"encoding/json"

	"loggia/gallery"
)

func storeDefs() []Def {
	return append(storeOperationDefs(),
		report[StorePut, *StorePut, gallery.Store](KindStorePut, "store.put"),
		report[StoreSetState, *StoreSetState, noValue](KindStoreSetState, "store.setState"),
		def[StoreRemove, *StoreRemove, RegionRemoved](KindStoreRemove, "store.remove"),
	)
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
	if len(c.Abilities) > gallery.MaxAbilities || len(c.Abilities) > 0 && !json.Valid(c.Abilities) {
		return invalid("abilities", "JSON of at most %d bytes", gallery.MaxAbilities)
	}
	return first(checkID("id", c.ID), checkBytes("capacity.total", c.Capacity.Total), checkBytes("capacity.free", c.Capacity.Free))
}

func (c *StoreRemove) Check() error { return checkID("id", c.ID) }
