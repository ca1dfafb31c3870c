// Package authn authenticates the callers of the APIs.
package authn

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"loggia/gallery"
	"loggia/internal/digest"
)

// prefix marks an access token, so that people and secret scanners recognize it.
const prefix = "loggia-token."

// maxToken limits the length of a token, in bytes.
const maxToken = 8 << 10

// ErrMalformed is returned for text that is not an access token.
var ErrMalformed = errors.New("malformed access token")

// IsToken reports whether text has the prefix of an access token.
func IsToken(text string) bool { return strings.HasPrefix(text, prefix) }

var encoding = base64.RawURLEncoding.Strict()

// NewToken generates an access token with an id. It returns the text to show once, and the hash to store. The secret
// has 256 bits, so an unsalted SHA-256 resists brute force.
func NewToken(id string) (text string, hash digest.Digest) {
	var secret [32]byte
	_, _ = rand.Read(secret[:]) // never fails since Go 1.24
	return FormatToken(id, secret), digest.Of(secret[:])
}

// FormatToken returns the text of the access token with an id and a secret.
func FormatToken(id string, secret [32]byte) string {
	return prefix + id + "." + encoding.EncodeToString(secret[:])
}

// ParseToken splits a token's text into its id and the hash of its secret.
func ParseToken(text string) (id string, hash digest.Digest, err error) {
	if len(text) > maxToken {
		return "", hash, fmt.Errorf("%w: longer than %d bytes", ErrMalformed, maxToken)
	}
	rest, ok := strings.CutPrefix(text, prefix)
	if !ok {
		return "", hash, fmt.Errorf("%w: does not begin with %q", ErrMalformed, prefix)
	}
	id, secret, ok := strings.Cut(rest, ".")
	if !ok || id == "" {
		return "", hash, fmt.Errorf("%w: has no secret", ErrMalformed)
	}
	raw, err := encoding.DecodeString(secret)
	if err != nil || len(raw) != 32 || len(secret) != encoding.EncodedLen(32) { // the decoder ignores line breaks
		return "", hash, fmt.Errorf("%w: secret is not 32 bytes of base64url", ErrMalformed)
	}
	return id, digest.Of(raw), nil
}

// hostPrefix marks the id in a host's token.
const hostPrefix = "host-"

// FormatHostToken returns the text of a host's credential.
func FormatHostToken(id gallery.HostID, secret [32]byte) string {
	return FormatToken(hostPrefix+string(id), secret)
}

// HostOfToken returns the host that the id of a token names, and false for other tokens.
func HostOfToken(tokenID string) (gallery.HostID, bool) {
	id, ok := strings.CutPrefix(tokenID, hostPrefix)
	return gallery.HostID(id), ok && gallery.ValidID(id)
}
