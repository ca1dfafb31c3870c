package command

import "loggia/gallery"

func regionDefs() []Def {
	return append([]Def{
		report[RegionPut, *RegionPut, gallery.Region](KindRegionPut, "region.put"),
		def[RegionRemove, *RegionRemove, RegionRemoved](KindRegionRemove, "region.remove"),
	}, from(11, def[RegionDrain, *RegionDrain, RegionDrained](KindRegionDrain, "region.drain"))...)
}

// KindRegionDrain is the kind of RegionDrain.
const KindRegionDrain Kind = 501

// RegionPut adds a region or changes its display name. Its result is the *gallery.Region.
type RegionPut struct {
	Region gallery.Region `cbor:"1,keyasint"`
}

// RegionRemove removes a region with its stores. It fails with ErrInUse while a version targets the region, or the
// region has nodes, open uploads or the last complete replica of a disk (D11). From cluster version 11 on, a version's
// home region can be removed if the version is complete in another region. Lost skips all these checks, for a region
// that will not come back. Its result is *RegionRemoved.
type RegionRemove struct {
	Region gallery.RegionName `cbor:"1,keyasint"`
	Lost   bool               `cbor:"2,keyasint,omitempty"`
}

// RegionRemoved describes the effects of removing a region or store. Each list has at most MaxListed items.
type RegionRemoved struct {
	NoSource []gallery.VersionRef `cbor:"1,keyasint,omitempty"` // versions that have no complete replica left
	Changed  []gallery.VersionRef `cbor:"2,keyasint,omitempty"` // versions that no longer name the region
	Nodes    []gallery.NodeID     `cbor:"3,keyasint,omitempty"` // removed with it
	Replicas int                  `cbor:"4,keyasint,omitempty"` // rows removed
	More     bool                 `cbor:"5,keyasint,omitempty"` // a list was truncated
}

// MaxListed bounds each list in a result.
const MaxListed = 100

func (*RegionPut) Kind() Kind    { return KindRegionPut }
func (*RegionRemove) Kind() Kind { return KindRegionRemove }

func (c *RegionPut) Check() error { return c.Region.Validate() }

func (c *RegionRemove) Check() error { return checkRegion("region", c.Region) }

// RegionDrain takes the next step of moving everything out of a region, for at most MaxListed resources. A version that
// has no other region gets To as a target. A version that is complete in another region drops Region. A snapshot moves
// to To. The caller repeats the command until the region is unused. Its result is *RegionDrained.
type RegionDrain struct {
	Region gallery.RegionName `cbor:"1,keyasint"`
	To     gallery.RegionName `cbor:"2,keyasint"`
}

// RegionDrained is the result of RegionDrain.
type RegionDrained struct {
	Changed int `cbor:"1,keyasint,omitempty"` // resources
}

func (*RegionDrain) Kind() Kind { return KindRegionDrain }

func (c *RegionDrain) Check() error {
	if c.To == c.Region {
		return invalid("to", "%q is the region that is drained; name another one", c.To)
	}
	return first(checkRegion("region", c.Region), checkRegion("to", c.To))
}

func (c *RegionDrain) Action(Resolver) Action {
	return clusterTarget("regions", c.Region).action("drain")
}
