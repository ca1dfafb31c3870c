package gallery

import "time"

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
