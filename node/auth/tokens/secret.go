package tokens

import (
	"crypto/subtle"
	"time"

	"loggia/gallery"
	"loggia/internal/clientsecret"
	"loggia/internal/digest"
)

// hintLength is how many characters of a secret are stored in plain text, so that users can tell their secrets apart.
const hintLength = 3

// hasSecret reports whether text is one of a principal's unexpired secrets. To keep the timing uniform, it compares
// every secret in constant time, and makes one comparison even if there is no secret.
func hasSecret(p *gallery.Principal, text string, now time.Time) bool {
	h := digest.Of([]byte(text))
	if p == nil {
		var nobody digest.Digest
		_ = subtle.ConstantTimeCompare(h[:], nobody[:])
		return false
	}
	good := 0
	for i := range p.Secrets {
		s := &p.Secrets[i]
		same := subtle.ConstantTimeCompare(h[:], s.Hash[:])
		if !s.Expired(now) {
			good |= same
		}
	}
	return good == 1
}

// SecretOf returns the row of a client secret. The text has 256 random bits, so an unsalted SHA-256 resists brute
// force.
func SecretOf(id, text, name string, expires time.Time) (gallery.Secret, error) {
	if !clientsecret.Valid(text) {
		return gallery.Secret{}, &gallery.Error{Kind: gallery.ErrInvalid, Op: "add secret", Field: "secret",
			Message: "must be 32 random bytes in base64url without padding"}
	}
	return gallery.Secret{ID: id, Hash: digest.Of([]byte(text)), Hint: text[:hintLength], Name: name, Expires: expires}, nil
}
