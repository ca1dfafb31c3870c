// Package clientsecret generates and validates the secrets of service principals. Clients generate the secret so that a
// retried request carries the same one. The server generates it if the request has none.
package clientsecret

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
)

// size is how many random bytes a secret holds.
const size = 32

var encoding = base64.RawURLEncoding.Strict()

// New returns 256 random bits in base64url. The result never starts with "-", which commands such as "az login -p
// SECRET" would parse as a flag.
func New() string {
	var raw [size]byte
	_, _ = rand.Read(raw[:]) // never fails since Go 1.24
	return From(raw)
}

// From is New for given random bytes.
func From(raw [size]byte) string {
	for {
		if text := encoding.EncodeToString(raw[:]); text[0] != '-' {
			return text
		}
		raw = sha256.Sum256(raw[:])
	}
}

// Valid reports whether text is 32 bytes in base64url, without padding or line breaks. That rules out ordinary
// passwords.
func Valid(text string) bool {
	raw, err := encoding.DecodeString(text)
	return err == nil && len(raw) == size && len(text) == encoding.EncodedLen(size)
}
