package gallery

import (
	"encoding/json"
	"time"
	"unicode/utf8"
)

// SigningKey signs the cluster's access tokens. Every node can decrypt it, so logins need no leader.
type SigningKey struct {
	ID        string    `cbor:"1,keyasint"`           // its kid
	Public    []byte    `cbor:"2,keyasint"`           // a JWK (RFC 7517)
	Private   []byte    `cbor:"3,keyasint,omitempty"` // encrypted with the cluster secret
	Created   time.Time `cbor:"4,keyasint,omitzero"`
	NotBefore time.Time `cbor:"5,keyasint,omitzero"` // start of signing; the key is published earlier
	Retires   time.Time `cbor:"6,keyasint,omitzero"` // end of signing; zero if not scheduled
}

// Limits of signing keys.
const (
	MaxSigningKeys = 16      // rows
	MaxSealedKey   = 8 << 10 // bytes
)

// Signs reports whether the key may sign at now.
func (k *SigningKey) Signs(now time.Time) bool {
	return !now.Before(k.NotBefore) && (k.Retires.IsZero() || now.Before(k.Retires))
}

// Validate checks the rules that do not depend on other rows.
func (k *SigningKey) Validate() error {
	var f faults
	f.unless(k.ID != "" && len(k.ID) <= maxKeyID && utf8.ValidString(k.ID), "id", "must be 1 to %d bytes", maxKeyID)
	f.unless(len(k.Public) <= MaxJWK && json.Valid(k.Public), "public", "JSON of at most %d bytes", MaxJWK)
	f.unless(len(k.Private) <= MaxSealedKey, "private", "must be at most %d bytes", MaxSealedKey)
	f.unless(k.Retires.IsZero() || k.NotBefore.Before(k.Retires), "retires", "after notBefore")
	return f.err()
}
