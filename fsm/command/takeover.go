package command

import (
	"slices"

	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindVersionWithdraw Kind = 780
	KindChannelRestore  Kind = 781
)

var takeoverDefs = []Def{
	declare[VersionWithdraw, noValue]("version.withdraw", feature.FullTakeover, byUser),
	declare[ChannelRestore, noValue]("channel.restore", feature.FullTakeover, byUser),
}

// VersionWithdraw soft-deletes a version for at least gallery.WithdrawalDays, even if its gallery has soft delete off. It
// fails as VersionDelete does, and with ErrConflict for a version that is still being imported.
type VersionWithdraw struct {
	Ref gallery.VersionRef `cbor:"1,keyasint"`
	// LeaveChannels takes the version off the channels that have had it since before the last recovery.
	LeaveChannels bool `cbor:"2,keyasint,omitempty"`
}

// ChannelRestore replaces all stacks of a channel, and creates the channel if it is missing. The first version of each
// stack that is not revoked must pass the checks of ChannelSet. Those below it are left out if they are missing or lack
// the required signature. If the top of a stack changes, it aborts the channel's rollout.
type ChannelRestore struct {
	Image  gallery.ImageRef    `cbor:"1,keyasint"`
	Name   gallery.ChannelName `cbor:"2,keyasint"`
	Stacks []RestoredStack     `cbor:"3,keyasint,omitempty"` // ordered by region
	Key    string              `cbor:"4,keyasint,omitempty"` // becomes the required key, unless it is empty
	If     Precondition        `cbor:"5,keyasint,omitzero"`
	// Required becomes the required channel, unless it is empty. The stacks are not checked against it.
	Required gallery.ChannelName `cbor:"10,keyasint,omitempty" since:"20"`
}

// RestoredStack has a channel's versions in a region, from the current one to the oldest target of a rollback.
type RestoredStack struct {
	Region   gallery.RegionName `cbor:"1,keyasint,omitempty"` // empty: all regions without a stack of their own
	Versions []gallery.Version  `cbor:"2,keyasint,omitempty"`
}

// maxRestoredStack allows for the two older versions that each lagging region can keep on a stack.
const maxRestoredStack = gallery.MaxChannelDepth + 2*gallery.MaxTargetRegions

func (*VersionWithdraw) Kind() Kind { return KindVersionWithdraw }
func (*ChannelRestore) Kind() Kind  { return KindChannelRestore }

func (c *VersionWithdraw) Check() error { return checkVersionRef(c.Ref) }

func (c *ChannelRestore) Check() error {
	if len(c.Key) > gallery.MaxChannelKey {
		return invalid("requiredKey", "must have at most %d bytes", gallery.MaxChannelKey)
	}
	var regions []gallery.RegionName
	for i, s := range c.Stacks {
		if i > 0 && s.Region <= c.Stacks[i-1].Region {
			return invalid("stacks", "region %.80q is repeated or out of order", s.Region)
		}
		if len(s.Versions) > maxRestoredStack {
			return invalid("stacks", "one has %d versions; the limit is %d", len(s.Versions), maxRestoredStack)
		}
		for n, version := range s.Versions {
			if slices.Contains(s.Versions[:n], version) {
				return invalid("stacks", "one has version %s twice", version)
			}
		}
		if s.Region != "" {
			regions = append(regions, s.Region)
		}
	}
	return first(checkChannel(c.Image, c.Name, regions), gallery.CheckRequiredChannel(c.Name, c.Required))
}

func (c *VersionWithdraw) Action(r Resolver) Action { return versionTarget(r, c.Ref).delete() }

func (c *ChannelRestore) Action(r Resolver) Action { return channelTarget(r, c.Image, c.Name).write() }
