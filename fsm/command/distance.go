package command

import "loggia/gallery"

func distanceDefs() []Def {
	return from(4,
		def[DistancePut, *DistancePut, gallery.Distance](KindDistancePut, "distance.put"),
		def[DistanceRemove, *DistanceRemove, noValue](KindDistanceRemove, "distance.remove"),
	)
}

// DistancePut sets the link cost between two regions. It fails with ErrNotFound if a region does not exist, and with
// ErrLimit above gallery.MaxDistances. Its result is the *gallery.Distance.
type DistancePut struct {
	Distance gallery.Distance `cbor:"1,keyasint"`
}

// DistanceRemove removes the link cost between two regions. It fails with ErrNotFound if none is set.
type DistanceRemove struct {
	Pair gallery.RegionPair `cbor:"1,keyasint"`
}

func (*DistancePut) Kind() Kind    { return KindDistancePut }
func (*DistanceRemove) Kind() Kind { return KindDistanceRemove }

func (c *DistancePut) Check() error { return c.Distance.Validate() }

func (c *DistanceRemove) Check() error { return c.Pair.Validate() }
