package command

import (
	"fmt"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/internal/signature"
)

const (
	KindChannelSet      Kind = 550
	KindChannelRollback Kind = 551
	KindChannelDelete   Kind = 552
	KindVersionRevoke   Kind = 553
	KindSignatureAdd    Kind = 590
	KindSignatureDelete Kind = 591
)

var channelDefs = []Def{
	declare[ChannelSet, noValue]("channel.set", feature.Channels, byUser),
	declare[ChannelRollback, noValue]("channel.rollback", feature.Channels, byUser),
	declare[ChannelDelete, noValue]("channel.delete", feature.Channels, byUser),
	declare[VersionRevoke, noValue]("version.revoke", feature.Revocations, byUser),
	declare[SignatureAdd, gallery.Signature]("signature.add", feature.Signatures, byUser),
	declare[SignatureDelete, noValue]("signature.delete", feature.Signatures, byUser),
}

// ChannelSet creates or moves a channel. It fails with ErrRevoked for a revoked version, and with ErrQuota above
// gallery.MaxChannels. With a version, it aborts the channel's rollout.
type ChannelSet struct {
	Image   gallery.ImageRef     `cbor:"1,keyasint"`
	Name    gallery.ChannelName  `cbor:"2,keyasint"`
	Version *gallery.Version     `cbor:"3,keyasint,omitempty"` // nil changes only the requirements of an existing channel
	Regions []gallery.RegionName `cbor:"4,keyasint,omitempty"` // empty: all
	// SetKey replaces the channel's required key with Key, which may be empty.
	SetKey bool         `cbor:"5,keyasint,omitempty"`
	Key    string       `cbor:"6,keyasint,omitempty"`
	If     Precondition `cbor:"7,keyasint,omitzero"`
	Reason string       `cbor:"8,keyasint,omitempty" since:"20"`
	// SetRequired replaces the channel's required channel with Required, which may be empty. A version that the required
	// channel has not served fails with ErrConflict.
	SetRequired bool                `cbor:"10,keyasint,omitempty" since:"20"`
	Required    gallery.ChannelName `cbor:"11,keyasint,omitempty" since:"20"`
}

// ChannelRollback moves each of the regions back by one version. Without regions, it removes the most recently set
// version from the channel. It fails with ErrConflict if that would leave a region without a version. If the channel has
// an active rollout, it only aborts that.
type ChannelRollback struct {
	Image   gallery.ImageRef     `cbor:"1,keyasint"`
	Name    gallery.ChannelName  `cbor:"2,keyasint"`
	Regions []gallery.RegionName `cbor:"3,keyasint,omitempty"`
	If      Precondition         `cbor:"4,keyasint,omitzero"`
	Reason  string               `cbor:"5,keyasint,omitempty" since:"20"`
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
	if err := gallery.CheckRequiredChannel(c.Name, c.Required); err != nil {
		return err
	}
	switch {
	case c.Version == nil && (!c.SetKey && !c.SetRequired || len(c.Regions) > 0):
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "version", Message: "required"}
	case len(c.Key) > gallery.MaxChannelKey:
		return &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Field:   "requiredKey",
			Message: fmt.Sprintf("at most %d bytes", gallery.MaxChannelKey),
		}
	}
	return first(checkChannel(c.Image, c.Name, c.Regions), gallery.CheckReleaseReason(c.Reason))
}

func (c *ChannelRollback) Check() error {
	return first(checkChannel(c.Image, c.Name, c.Regions), gallery.CheckReleaseReason(c.Reason))
}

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

const maxSignedAs = 256

// SignatureAdd attaches a bundle to a version, unless it is attached already. The proposer has compared the bundle's
// digest with the version's statement. It fails with ErrConflict if the version was replaced since then, and with
// ErrQuota above gallery.MaxSignatures. Its result is the *gallery.Signature.
type SignatureAdd struct {
	Version   gallery.VersionRef `cbor:"1,keyasint"`
	Published time.Time          `cbor:"2,keyasint,omitzero"` // of the version that the proposer read
	Disks     []gallery.DiskID   `cbor:"3,keyasint"`          // likewise
	SignedAs  string             `cbor:"4,keyasint,omitempty"`
	Bundle    []byte             `cbor:"5,keyasint"`
}

// SignatureDelete removes a signature. It fails with ErrNotFound, or with ErrConflict if a channel needs it.
type SignatureDelete struct {
	Version gallery.VersionRef `cbor:"1,keyasint"`
	ID      string             `cbor:"2,keyasint"`
}

func (*SignatureAdd) Kind() Kind    { return KindSignatureAdd }
func (*SignatureDelete) Kind() Kind { return KindSignatureDelete }

func (c *SignatureAdd) Check() error {
	if _, err := signature.ParseBundle(c.Bundle); err != nil {
		return invalid("bundle", "%v", err)
	}
	if len(c.SignedAs) > maxSignedAs {
		return invalid("signedAs", "must have at most %d bytes", maxSignedAs)
	}
	return checkVersionRef(c.Version)
}

func (c *SignatureDelete) Check() error { return checkVersionRef(c.Version) }

// ID returns the id of the signature that the command adds.
func (c *SignatureAdd) ID() string {
	bundle, _ := signature.ParseBundle(c.Bundle) // Check reports the error
	return digest.Of(bundle.Value).String()[:16]
}

func (c *SignatureAdd) Action(r Resolver) Action {
	return versionTarget(r, c.Version).child("signatures", c.ID()).write()
}

func (c *SignatureDelete) Action(r Resolver) Action {
	return versionTarget(r, c.Version).child("signatures", c.ID).delete()
}
