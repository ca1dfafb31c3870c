package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindRegionPut       Kind = 20
	KindRegionRemove    Kind = 21
	KindDistancePut     Kind = 220
	KindDistanceRemove  Kind = 221
	KindRegionRestrict  Kind = 313
	KindRegionAccessPut Kind = 314
	KindRegionDrain     Kind = 501
	KindRegionReadBack  Kind = 733
	KindRegionPause     Kind = 820
	KindRegionSpread    Kind = 821
)

var regionDefs = []Def{
	declare[RegionPut, gallery.Region]("region.put", feature.Initial, byUser|byAnyNode),
	declare[RegionRemove, RegionRemoved]("region.remove", feature.Initial, byUser),
	declare[DistancePut, gallery.Distance]("distance.put", feature.LinkCosts, byUser),
	declare[DistanceRemove, noValue]("distance.remove", feature.LinkCosts, byUser),
	declare[RegionRestrict, noValue]("region.restrict", feature.RestrictedRegions, byUser),
	declare[RegionAccessPut, gallery.RegionAccess]("regionAccess.put", feature.RestrictedRegions, byUser),
	declare[RegionDrain, RegionDrained]("region.drain", feature.RegionDrain, byUser),
	declare[RegionReadBack, noValue]("region.readBack", feature.RegionReadBacks, byUser),
	declare[RegionPause, Steered]("region.pause", feature.RegionPauses, byUser),
	declare[RegionSpread, noValue]("region.spread", feature.Spreading, byUser),
}

// RegionPut adds a region or changes its display name. Its result is the *gallery.Region.
type RegionPut struct {
	Region gallery.Region `cbor:"1,keyasint"`
}

// RegionRemove removes a region with its stores. It fails with ErrInUse while a version targets the region, or the
// region has nodes, open uploads or the last complete replica of a disk (D11). From cluster version 11 on, a version's
// home region can be removed if the version is complete in another region. Lost skips all these checks, for a region
// that will not come back. From cluster version 15 on, a removal without Lost includes RegionReadBack, but does not
// wait for the reads. Its result is *RegionRemoved.
type RegionRemove struct {
	Region gallery.RegionName `cbor:"1,keyasint"`
	Lost   bool               `cbor:"2,keyasint,omitempty"`
	// EndTokens is as in NodeRemove, for each node that the region still has.
	EndTokens bool `cbor:"3,keyasint,omitempty" since:"20"`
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

// RegionReadBack prepares the removal of a region. For each disk that has a replica in the region, it requests that a
// remaining replica is read in full and verified. It has no effect if that was already requested. It fails like
// RegionRemove, except that a region without nodes may still hold the data of removed replicas (kept copies).
type RegionReadBack struct {
	Region gallery.RegionName `cbor:"1,keyasint"`
}

func (*RegionReadBack) Kind() Kind { return KindRegionReadBack }

func (c *RegionReadBack) Check() error { return checkRegion("region", c.Region) }

func (c *RegionReadBack) Action(Resolver) Action {
	return clusterTarget("regions", c.Region).action("readBack")
}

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

func (c *RegionPut) Action(Resolver) Action { return clusterTarget("regions", c.Region.Name).write() }

func (c *RegionRemove) Action(Resolver) Action { return clusterTarget("regions", c.Region).delete() }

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

func (c *DistancePut) Action(Resolver) Action {
	return clusterTarget("distances", c.Distance.Pair.String()).write()
}

func (c *DistanceRemove) Action(Resolver) Action {
	return clusterTarget("distances", c.Pair.String()).delete()
}

// RegionRestrict sets whether subscriptions need approval for a region.
type RegionRestrict struct {
	Region     gallery.RegionName `cbor:"1,keyasint"`
	Restricted bool               `cbor:"2,keyasint,omitempty"`
}

// RegionAccessPut records a request (Pending) or a decision. A request does not undo an approval.
// Its result is the *gallery.RegionAccess.
type RegionAccessPut struct {
	Access gallery.RegionAccess `cbor:"1,keyasint"`
}

func (*RegionRestrict) Kind() Kind { return KindRegionRestrict }

func (*RegionAccessPut) Kind() Kind { return KindRegionAccessPut }

func (c *RegionRestrict) Check() error { return checkRegion("region", c.Region) }

func (c *RegionAccessPut) Check() error { return c.Access.Validate() }

func (c *RegionRestrict) Action(Resolver) Action {
	if c.Restricted {
		return clusterTarget("regions", c.Region).action("restrict")
	}
	return clusterTarget("regions", c.Region).action("unrestrict")
}

func (c *RegionAccessPut) Action(Resolver) Action {
	target := clusterTarget("regions", c.Access.Region).child("access", string(c.Access.Subscription))
	switch c.Access.State {
	case gallery.RegionAccessApproved:
		return target.action("approve")
	case gallery.RegionAccessDenied:
		return target.action("deny")
	}
	return target.action("request")
}

// RegionPause pauses or resumes all replication into a region. The pauses of single versions are independent of it.
// Its result is *Steered.
type RegionPause struct {
	Region gallery.RegionName `cbor:"1,keyasint"`
	Resume bool               `cbor:"2,keyasint,omitempty"`
}

func (*RegionPause) Kind() Kind { return KindRegionPause }

func (c *RegionPause) Check() error { return checkRegion("region", c.Region) }

func (c *RegionPause) Action(Resolver) Action {
	if c.Resume {
		return clusterTarget("regions", c.Region).action("resume")
	}
	return clusterTarget("regions", c.Region).action("pause")
}

// RegionSpread starts to move complete replicas to other stores of their region, as a drain does. It skips a move that
// is no longer possible. With Cancel, it removes the unfinished moves of earlier commands instead.
type RegionSpread struct {
	Region gallery.RegionName `cbor:"1,keyasint"`
	Moves  []ReplicaMove      `cbor:"2,keyasint,omitempty"` // at most MaxListed
	Cancel bool               `cbor:"3,keyasint,omitempty"`
}

// ReplicaMove names a replica and its new store.
type ReplicaMove struct {
	Disk gallery.DiskID  `cbor:"1,keyasint"`
	Slot int             `cbor:"2,keyasint"`
	To   gallery.StoreID `cbor:"3,keyasint"`
}

func (*RegionSpread) Kind() Kind { return KindRegionSpread }

func (c *RegionSpread) Check() error {
	if len(c.Moves) > MaxListed || c.Cancel && len(c.Moves) > 0 {
		return invalid("moves", "at most %d, and none with cancel", MaxListed)
	}
	for _, m := range c.Moves {
		if gallery.ClassOfSlot(m.Slot) == "" {
			return invalid("moves.slot", "must be 1 to %d", gallery.MaxSlot)
		}
		if err := first(checkID("moves.disk", m.Disk), checkID("moves.to", m.To)); err != nil {
			return err
		}
	}
	return checkRegion("region", c.Region)
}

func (c *RegionSpread) Action(Resolver) Action {
	return clusterTarget("regions", c.Region).action("spread")
}
