package gallery

import "time"

// Region is a site with its own nodes and stores.
type Region struct {
	Name    RegionName `cbor:"1,keyasint"`
	Display string     `cbor:"2,keyasint,omitempty"` // as the operator wrote it
	Created time.Time  `cbor:"3,keyasint,omitzero"`

	Restricted bool `cbor:"31,keyasint,omitempty" since:"10"` // subscriptions need an approved RegionAccess
}

// StoreClass is the class of a store.
type StoreClass string

// The classes of stores.
const (
	ClassStandard StoreClass = "standard"
	ClassPremium  StoreClass = "premium"
)

// StoreKind is the protocol of a store.
type StoreKind string

// The kinds of stores.
const (
	KindFilesystem StoreKind = "filesystem"
	KindS3         StoreKind = "s3"
)

// StoreState reports whether a store can be used (D12).
type StoreState string

// The states of a store.
const (
	StoreOK          StoreState = "ok"
	StoreFull        StoreState = "full"
	StoreUnavailable StoreState = "unavailable"
	StoreForbidden   StoreState = "forbidden"
)

// Capacity is a store's total and free space, in bytes. It is zero if unknown.
type Capacity struct {
	Total int64 `cbor:"1,keyasint,omitempty"`
	Free  int64 `cbor:"2,keyasint,omitempty"`
}

// Store is one bucket or directory of a region.
type Store struct {
	ID        StoreID    `cbor:"1,keyasint"`
	Region    RegionName `cbor:"2,keyasint"`
	Name      string     `cbor:"3,keyasint"`           // unique in its region
	Zone      string     `cbor:"4,keyasint,omitempty"` // failure domain inside the region
	Class     StoreClass `cbor:"5,keyasint"`
	Kind      StoreKind  `cbor:"6,keyasint"`
	Location  string     `cbor:"7,keyasint,omitempty"` // for display: a path or URL without secrets
	State     StoreState `cbor:"8,keyasint"`
	Reason    string     `cbor:"9,keyasint,omitempty"`
	Capacity  Capacity   `cbor:"10,keyasint,omitzero"`
	Abilities []byte     `cbor:"11,keyasint,omitempty"` // opaque JSON of the probe results
	Created   time.Time  `cbor:"12,keyasint,omitzero"`
	Checked   time.Time  `cbor:"13,keyasint,omitzero"` // when State and Capacity were last reported

	Nodes    []NodeID `cbor:"14,keyasint,omitempty" since:"10"` // that serve it, sorted
	Unserved string   `cbor:"15,keyasint,omitempty" since:"10"` // set, with the cause, while no node serves it
	Draining bool     `cbor:"16,keyasint,omitempty" since:"10"` // its replicas move to other stores
}

// Readable reports whether the store could be read at its last check. A full store is readable.
func (s *Store) Readable() bool {
	return s.Unserved == "" && (s.State == StoreOK || s.State == StoreFull)
}

// MaxAbilities limits Store.Abilities, in bytes.
const MaxAbilities = 4 << 10
