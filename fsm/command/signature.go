package command

import (
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/signature"
)

// The kinds of signatures.
const (
	KindSignatureAdd    Kind = 590
	KindSignatureDelete Kind = 591
)

const maxSignedAs = 256

func signatureDefs() []Def {
	return from(11,
		def[SignatureAdd, *SignatureAdd, gallery.Signature](KindSignatureAdd, "signature.add"),
		def[SignatureDelete, *SignatureDelete, noValue](KindSignatureDelete, "signature.delete"),
	)
}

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
