package gallery

import "time"

// MaxSignatures is the number of signatures that one version can have.
const MaxSignatures = 8

// Signature is a Sigstore bundle that is attached to a version. It lasts until the version is purged.
// The cluster checks that it is about the version, but only the holder of a public key can tell who made it.
type Signature struct {
	Version VersionRef `cbor:"1,keyasint"`
	ID      string     `cbor:"2,keyasint"` // derived from the signature's value
	// SignedAs is the GALLERY/IMAGE in the statement, in lowercase. It is empty for the version's own name.
	SignedAs  string    `cbor:"3,keyasint,omitempty"`
	Key       string    `cbor:"4,keyasint,omitempty"` // the bundle's key hint
	Bundle    []byte    `cbor:"5,keyasint"`
	Created   time.Time `cbor:"6,keyasint,omitzero"`
	CreatedBy string    `cbor:"7,keyasint,omitempty"`
}
