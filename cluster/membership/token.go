// Package membership implements join tokens, and the TLS trust that a joining node derives from one.
package membership

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"loggia/internal/digest"
)

// Token is a join token. It identifies the cluster's CA and holds the secret that authorizes a new node.
type Token struct {
	CA     digest.Digest // of the cluster's CA certificate
	ID     string        // UUID of the token's row
	Secret [32]byte
}

const (
	prefix  = "loggia1."
	idSize  = 16
	sumSize = 4
	size    = digest.Size + idSize + 32 + sumSize
)

// ErrToken means that a string is not a valid join token.
var ErrToken = errors.New("join token")

var encoding = base64.RawURLEncoding.Strict()

// Format encodes the token as a prefix followed by base64url of the CA hash, the ID, the secret and a checksum. The
// checksum is the first 4 bytes of their SHA-256, and detects truncation and typos.
func (t Token) Format() (string, error) {
	id, err := hex.DecodeString(strings.ReplaceAll(t.ID, "-", ""))
	if err != nil || len(id) != idSize {
		return "", fmt.Errorf("%w: id %q is not a UUID", ErrToken, t.ID)
	}
	b := append(append(bytes.Clone(t.CA[:]), id...), t.Secret[:]...)
	sum := sha256.Sum256(b)
	return prefix + encoding.EncodeToString(append(b, sum[:sumSize]...)), nil
}

// Parse decodes the result of Format.
func Parse(s string) (Token, error) {
	if strings.HasPrefix(s, "loggia-host1.") {
		return Token{}, fmt.Errorf("%w: is for loggia agent join; a node needs one from loggia members join-token", ErrToken)
	}
	rest, ok := strings.CutPrefix(s, prefix)
	if !ok {
		return Token{}, fmt.Errorf("%w: does not begin with %q", ErrToken, prefix)
	}
	if len(rest) != encoding.EncodedLen(size) {
		return Token{}, fmt.Errorf("%w: has %d characters, expected %d; copy the whole token",
			ErrToken, len(s), len(prefix)+encoding.EncodedLen(size))
	}
	b, err := encoding.DecodeString(rest)
	if err != nil || len(b) != size { // the decoder skips line breaks
		return Token{}, fmt.Errorf("%w: is not valid base64url", ErrToken)
	}
	body, sum := b[:size-sumSize], sha256.Sum256(b[:size-sumSize])
	if !bytes.Equal(b[size-sumSize:], sum[:sumSize]) {
		return Token{}, fmt.Errorf("%w: checksum mismatch; copy the token again", ErrToken)
	}
	id := hex.EncodeToString(body[digest.Size : digest.Size+idSize])
	t := Token{CA: digest.Digest(body[:digest.Size]), ID: id[:8] + "-" + id[8:12] + "-" + id[12:16] + "-" + id[16:20] + "-" + id[20:]}
	copy(t.Secret[:], body[digest.Size+idSize:])
	return t, nil
}
