package gallery

import (
	"slices"
	"time"

	"loggia/internal/digest"
)

// Region is a site with its own nodes and stores.
type Region struct {
	Name    RegionName `cbor:"1,keyasint"`
	Display string     `cbor:"2,keyasint,omitempty"` // as the operator wrote it
	Created time.Time  `cbor:"3,keyasint,omitzero"`

	Restricted bool `cbor:"31,keyasint,omitempty" since:"10"` // subscriptions need an approved RegionAccess
	// Leaving means that the read-backs before the region's removal were requested. A node that joins it clears the flag.
	Leaving bool `cbor:"32,keyasint,omitempty" since:"15"`
	// Paused, if set, pauses all incomplete replicas of the region, including those that are requested later.
	Paused *Pause `cbor:"33,keyasint,omitempty" since:"17"`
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
	StoreFull        StoreState = "full" // reads work, but writes do not; Store.Cause says why
	StoreUnavailable StoreState = "unavailable"
	StoreForbidden   StoreState = "forbidden"
)

// Capacity is a store's total and free space, in bytes. It is zero if unknown.
type Capacity struct {
	Total int64 `cbor:"1,keyasint,omitempty"`
	Free  int64 `cbor:"2,keyasint,omitempty"`

	Reserve int64 `cbor:"3,keyasint,omitempty" since:"17"` // the part of Free that image data must not use
}

// Usable returns the bytes that image data may still take. It is meaningless if Total is 0.
func (c Capacity) Usable() int64 { return max(0, c.Free-c.Reserve) }

// Fits reports whether there is space for more bytes. Everything fits into an unknown capacity.
func (c Capacity) Fits(bytes int64) bool { return c.Total == 0 || bytes <= c.Usable() }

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

	// Access has the verdicts of the nodes that have found a fault, sorted. Apply derives State and Reason from them (Judge).
	Access []StoreAccess `cbor:"17,keyasint,omitempty" since:"20"`
}

// Readable reports whether the store could be read at its last check. A full store is readable.
func (s *Store) Readable() bool {
	return s.Unserved == "" && (s.State == StoreOK || s.State == StoreFull)
}

// MaxAbilities limits Store.Abilities, in bytes.
const MaxAbilities = 4 << 10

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

// Move returns the key of the temporary replica that copies k to another store.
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

// Suspects returns the ids of the objects that are known or reported to be corrupt or missing. partial means that a list
// has reached MaxDamaged, so that there may be others.
func (r *Repository) Suspects() (ids []digest.Digest, partial bool) {
	var found, reported []digest.Digest
	if r.Checked != nil {
		found = r.Checked.Damaged
	}
	if r.Repair != nil {
		reported = r.Repair.Packs
	}
	return slices.Concat(found, reported), max(len(found), len(reported)) >= MaxDamaged
}

// RegionPair is an unordered pair of regions. A is the name that sorts first.
type RegionPair struct {
	A RegionName `cbor:"1,keyasint"`
	B RegionName `cbor:"2,keyasint"`
}

// PairOf returns the pair of two regions.
func PairOf(a, b RegionName) RegionPair { return RegionPair{min(a, b), max(a, b)} }

// String returns east-west.
func (p RegionPair) String() string { return string(p.A) + "-" + string(p.B) }

// Validate checks that the names are canonical, distinct and in order.
func (p RegionPair) Validate() error {
	for _, x := range []struct {
		field string
		name  RegionName
	}{{"a", p.A}, {"b", p.B}} {
		if n, err := ParseRegionName(string(x.name)); err != nil || n != x.name {
			return invalid(x.field, "%q: must be the name of a region", x.name)
		}
	}
	if p.A >= p.B {
		return invalid("b", "the two regions must differ")
	}
	return nil
}

// Distance is the link cost between two regions. The operator chooses the unit, such as milliseconds, money or hops.
// Only the relative order of costs matters.
type Distance struct {
	Pair     RegionPair `cbor:"1,keyasint"`
	Distance uint32     `cbor:"2,keyasint"` // 1 to MaxDistance
	Updated  time.Time  `cbor:"3,keyasint,omitzero"`
	By       string     `cbor:"4,keyasint,omitempty"`
}

// Limits on the value of a distance and on the number of distances in a cluster.
const (
	MaxDistance  = 1_000_000
	MaxDistances = 1000
)

// Validate checks the fields that a user sets.
func (d *Distance) Validate() error {
	if d.Distance < 1 || d.Distance > MaxDistance {
		return invalid("distance", "must be from 1 to %d", MaxDistance)
	}
	return d.Pair.Validate()
}

// RegionAccessState is the state of a subscription's request for a restricted region.
type RegionAccessState string

// The states of a request.
const (
	RegionAccessPending  RegionAccessState = "Pending"
	RegionAccessApproved RegionAccessState = "Approved"
	RegionAccessDenied   RegionAccessState = "Denied"
)

// RegionAccess is a subscription's request to store data in a restricted region.
type RegionAccess struct {
	Region       RegionName        `cbor:"1,keyasint"`
	Subscription SubscriptionID    `cbor:"2,keyasint"`
	State        RegionAccessState `cbor:"3,keyasint"`
	Reason       string            `cbor:"4,keyasint,omitempty"` // for the request or the decision
	Updated      time.Time         `cbor:"5,keyasint,omitzero"`
}

// Validate checks the rules that do not depend on other rows.
func (a *RegionAccess) Validate() error {
	var f faults
	f.region("region", a.Region)
	f.id("subscription", string(a.Subscription))
	f.oneOf("state", string(a.State), string(RegionAccessPending), string(RegionAccessApproved), string(RegionAccessDenied))
	f.text("reason", a.Reason, 1024)
	return f.err()
}
