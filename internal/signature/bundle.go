package signature

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// MediaType is the type of the bundles that Sign writes.
const MediaType = "application/vnd.dev.sigstore.bundle.v0.3+json"

// Limits of a bundle, in bytes.
const (
	MaxBundle    = 16 << 10
	maxHint      = 128
	maxSignature = 72 // two 256-bit integers in DER
)

// Bundle is the part of a Sigstore bundle that verification with a key needs.
type Bundle struct {
	KeyHint string            // unauthenticated
	Digest  [sha256.Size]byte // of the message, according to the bundle
	Value   []byte            // the signature in DER
	JSON    []byte            // the whole bundle without white space, including fields that Loggia ignores
}

type bundleJSON struct {
	MediaType string `json:"mediaType"`
	Material  struct {
		PublicKey *publicKeyJSON `json:"publicKey"`
	} `json:"verificationMaterial"`
	Message struct {
		Digest struct {
			Algorithm string `json:"algorithm"`
			Digest    []byte `json:"digest"`
		} `json:"messageDigest"`
		Signature []byte `json:"signature"`
	} `json:"messageSignature"`
	Envelope json.RawMessage `json:"dsseEnvelope,omitempty"`
}

type publicKeyJSON struct {
	Hint string `json:"hint"`
}

const digestAlgorithm = "SHA2_256"

// Sign returns a bundle for a statement. The same key and statement always give the same bundle (RFC 6979).
func (k PrivateKey) Sign(statement []byte) ([]byte, error) {
	digest := sha256.Sum256(statement)
	value, err := k.key.Sign(nil, digest[:], crypto.SHA256)
	if err != nil {
		return nil, err
	}
	b := bundleJSON{MediaType: MediaType}
	b.Material.PublicKey = &publicKeyJSON{k.Public.ID()}
	b.Message.Digest.Algorithm = digestAlgorithm
	b.Message.Digest.Digest = digest[:]
	b.Message.Signature = value
	return json.Marshal(b)
}

// ParseBundle reads a bundle that holds a message signature made with a key. It verifies nothing.
func ParseBundle(text []byte) (Bundle, error) {
	if len(text) > MaxBundle {
		return Bundle{}, fmt.Errorf("must have at most %d bytes", MaxBundle)
	}

	var b bundleJSON
	var compact bytes.Buffer
	err := cmp.Or(json.Unmarshal(text, &b), json.Compact(&compact, text))
	if !utf8.Valid(text) {
		err = errors.New("invalid UTF-8")
	}
	if err != nil {
		return Bundle{}, fmt.Errorf("must be a Sigstore bundle in JSON, as written by cosign sign-blob --bundle: %w", err)
	}

	key := b.Material.PublicKey
	message := b.Message
	switch {
	case b.MediaType != MediaType && b.MediaType != "application/vnd.dev.sigstore.bundle+json;version=0.3":
		return Bundle{}, fmt.Errorf("has the mediaType %.80q, not %s; use cosign 3, or pass it --new-bundle-format",
			b.MediaType, MediaType)
	case b.Envelope != nil:
		return Bundle{}, errors.New("holds an attestation; sign the statement with cosign sign-blob")
	case key == nil:
		return Bundle{}, errors.New("names no public key; keyless signatures are not supported, so pass cosign --key")
	case len(key.Hint) > maxHint || strings.ContainsFunc(key.Hint, func(r rune) bool { return r < ' ' || r > '~' }):
		return Bundle{}, fmt.Errorf("must have a key hint of at most %d printable ASCII characters", maxHint)
	case message.Digest.Algorithm != digestAlgorithm || len(message.Digest.Digest) != sha256.Size,
		len(message.Signature) == 0 || len(message.Signature) > maxSignature || message.Signature[0] != 0x30:
		return Bundle{}, errors.New("must hold an ECDSA P-256 signature of a SHA-256 digest")
	}
	return Bundle{key.Hint, [sha256.Size]byte(message.Digest.Digest), message.Signature, compact.Bytes()}, nil
}

// Verify returns the key that signed the statement in one of the bundles. It trusts neither a bundle's hint nor its
// digest, and ignores malformed bundles.
func Verify(statement []byte, bundles [][]byte, keys []PublicKey) (PublicKey, bool) {
	digest := sha256.Sum256(statement)
	for _, text := range bundles {
		b, err := ParseBundle(text)
		if err != nil {
			continue
		}
		for _, key := range keys {
			if key.Signed(digest, b.Value) {
				return key, true
			}
		}
	}
	return PublicKey{}, false
}
