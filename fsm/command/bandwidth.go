package command

import (
	"fmt"
	"slices"

	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindLimitPut       Kind = 210
	KindLimitRemove    Kind = 211
	KindTransferPause  Kind = 212
	KindTransferResume Kind = 213
)

var bandwidthDefs = []Def{
	declare[LimitPut, gallery.Limit]("limit.put", feature.BandwidthLimits, byUser),
	declare[LimitRemove, noValue]("limit.remove", feature.BandwidthLimits, byUser),
	declare[TransferPause, Steered]("transfer.pause", feature.BandwidthLimits, byUser),
	declare[TransferResume, Steered]("transfer.resume", feature.BandwidthLimits, byUser),
}

// LimitPut sets a bandwidth limit. It fails with ErrNotFound if it names an unknown region or node, and with ErrLimit
// above gallery.MaxLimits. Its result is the *gallery.Limit.
type LimitPut struct {
	Limit gallery.Limit `cbor:"1,keyasint"`
}

// LimitRemove removes a bandwidth limit. It fails with ErrNotFound if there is none.
type LimitRemove struct {
	Key gallery.LimitKey `cbor:"1,keyasint"`
}

// TransferPause pauses the incomplete replicas of a version. Workers release their leases, no new lease is granted, and
// transferred data is kept. Replicas that are already paused are unchanged. It fails with ErrInvalid for a region that
// is not a target, and with ErrConflict if all replicas are complete. Its result is *Steered.
type TransferPause struct {
	Version gallery.VersionRef   `cbor:"1,keyasint"`
	Regions []gallery.RegionName `cbor:"2,keyasint,omitempty"` // empty for all of the version's targets
}

// TransferResume resumes paused replicas and makes them due at once. Its result is *Steered.
type TransferResume struct {
	Version gallery.VersionRef   `cbor:"1,keyasint"`
	Regions []gallery.RegionName `cbor:"2,keyasint,omitempty"`
}

// Steered holds the number of replicas that were paused or resumed.
type Steered struct {
	Replicas int `cbor:"1,keyasint,omitempty"`
}

func (*LimitPut) Kind() Kind       { return KindLimitPut }
func (*LimitRemove) Kind() Kind    { return KindLimitRemove }
func (*TransferPause) Kind() Kind  { return KindTransferPause }
func (*TransferResume) Kind() Kind { return KindTransferResume }

func (c *LimitPut) Check() error { return c.Limit.Validate() }

func (c *LimitRemove) Check() error { return c.Key.Validate() }

func (c *TransferPause) Check() error { return checkPauseTarget(c.Version, c.Regions) }

func (c *TransferResume) Check() error { return checkPauseTarget(c.Version, c.Regions) }

func (c *TransferPause) Action(r Resolver) Action { return versionTarget(r, c.Version).action("pause") }

func (c *TransferResume) Action(r Resolver) Action {
	return versionTarget(r, c.Version).action("resume")
}

func (c *LimitPut) Action(Resolver) Action {
	return clusterTarget("limits", c.Limit.Key.String()).write()
}

func (c *LimitRemove) Action(Resolver) Action {
	return clusterTarget("limits", c.Key.String()).delete()
}

func checkPauseTarget(v gallery.VersionRef, regions []gallery.RegionName) error {
	if len(regions) > gallery.MaxTargetRegions {
		return invalid("regions", "at most %d", gallery.MaxTargetRegions)
	}
	for i, r := range regions {
		field := fmt.Sprintf("regions[%d]", i)
		if err := checkRegion(field, r); err != nil {
			return err
		}
		if slices.Contains(regions[:i], r) {
			return invalid(field, "region %q is named twice", r)
		}
	}
	return checkVersionRef(v)
}
