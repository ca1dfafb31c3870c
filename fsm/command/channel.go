package command

import (
	"fmt"

	"loggia/gallery"
)

// The kinds of channels and revocation.
const (
	KindChannelSet      Kind = 550
	KindChannelRollback Kind = 551
	KindChannelDelete   Kind = 552
	KindVersionRevoke   Kind = 553
)

func channelDefs() []Def {
	return from(11,
		def[ChannelSet, *ChannelSet, noValue](KindChannelSet, "channel.set"),
		def[ChannelRollback, *ChannelRollback, noValue](KindChannelRollback, "channel.rollback"),
		def[ChannelDelete, *ChannelDelete, noValue](KindChannelDelete, "channel.delete"),
		def[VersionRevoke, *VersionRevoke, noValue](KindVersionRevoke, "version.revoke"),
	)
}

// ChannelSet creates or moves a channel. It fails with ErrRevoked for a revoked version, and with ErrQuota above
// gallery.MaxChannels.
type ChannelSet struct {
	Image   gallery.ImageRef     `cbor:"1,keyasint"`
	Name    gallery.ChannelName  `cbor:"2,keyasint"`
	Version *gallery.Version     `cbor:"3,keyasint,omitempty"` // nil changes only the key of an existing channel
	Regions []gallery.RegionName `cbor:"4,keyasint,omitempty"` // empty: all
	// SetKey replaces the channel's required key with Key, which may be empty.
	SetKey bool         `cbor:"5,keyasint,omitempty"`
	Key    string       `cbor:"6,keyasint,omitempty"`
	If     Precondition `cbor:"7,keyasint,omitzero"`
}

// ChannelRollback moves each of the regions back by one version. Without regions, it removes the most recently set
// version from the channel. It fails with ErrConflict if that would leave a region without a version.
type ChannelRollback struct {
	Image   gallery.ImageRef     `cbor:"1,keyasint"`
	Name    gallery.ChannelName  `cbor:"2,keyasint"`
	Regions []gallery.RegionName `cbor:"3,keyasint,omitempty"`
	If      Precondition         `cbor:"4,keyasint,omitzero"`
}

// ChannelDelete removes a channel and its history.
type ChannelDelete struct {
	Image gallery.ImageRef    `cbor:"1,keyasint"`
	Name  gallery.ChannelName `cbor:"2,keyasint"`
	If    Precondition        `cbor:"3,keyasint,omitzero"`
}

// VersionRevoke revokes a version, or with Undo lifts its revocation. Revoking again replaces the reason.
type VersionRevoke struct {
	Ref    gallery.VersionRef `cbor:"1,keyasint"`
	Reason string             `cbor:"2,keyasint,omitempty"`
	Undo   bool               `cbor:"3,keyasint,omitempty"`
}

func (*ChannelSet) Kind() Kind      { return KindChannelSet }
func (*ChannelRollback) Kind() Kind { return KindChannelRollback }
func (*ChannelDelete) Kind() Kind   { return KindChannelDelete }
func (*VersionRevoke) Kind() Kind   { return KindVersionRevoke }

func checkChannel(image gallery.ImageRef, name gallery.ChannelName, regions []gallery.RegionName) error {
	if len(regions) > gallery.MaxTargetRegions {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "regions", Message: fmt.Sprintf("at most %d", gallery.MaxTargetRegions)}
	}
	_, err := gallery.ParseChannelName(string(name))
	for _, region := range regions {
		err = first(err, checkRegion("regions", region))
	}
	return first(checkImageRef(image), err)
}

func (c *ChannelSet) Check() error {
	switch {
	case c.Version == nil && (!c.SetKey || len(c.Regions) > 0):
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "version", Message: "required"}
	case len(c.Key) > gallery.MaxChannelKey:
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "requiredKey", Message: fmt.Sprintf("at most %d bytes", gallery.MaxChannelKey)}
	}
	return checkChannel(c.Image, c.Name, c.Regions)
}

func (c *ChannelRollback) Check() error { return checkChannel(c.Image, c.Name, c.Regions) }

func (c *ChannelDelete) Check() error { return checkChannel(c.Image, c.Name, nil) }

func (c *VersionRevoke) Check() error {
	if c.Undo {
		return checkVersionRef(c.Ref)
	}
	return first(checkVersionRef(c.Ref), gallery.CheckRevocationReason(c.Reason))
}

func channelTarget(r Resolver, image gallery.ImageRef, name gallery.ChannelName) Target {
	return imageTarget(r, image).child("channels", string(name))
}

func (c *ChannelSet) Action(r Resolver) Action { return channelTarget(r, c.Image, c.Name).write() }

func (c *ChannelRollback) Action(r Resolver) Action { return channelTarget(r, c.Image, c.Name).write() }

func (c *ChannelDelete) Action(r Resolver) Action { return channelTarget(r, c.Image, c.Name).delete() }

func (c *VersionRevoke) Action(r Resolver) Action { return versionTarget(r, c.Ref).action("revoke") }
