// Package pgp verifies the OpenPGP signatures that vendors put on checksum lists and images.
package pgp

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

// Size limits, in bytes.
const (
	MaxKeyringFile = 1 << 20
	MaxSignature   = 4 << 10
)

// ErrSignature is wrapped by the errors for a signature that is malformed, wrong, or made by another key.
var ErrSignature = errors.New("the PGP signature does not verify")

var (
	armorStart   = []byte("-----BEGIN PGP ")
	strongHashes = []crypto.Hash{crypto.SHA224, crypto.SHA256, crypto.SHA384, crypto.SHA512, crypto.SHA3_256, crypto.SHA3_512}
)

// Keyring is a set of public keys.
type Keyring struct {
	exports openpgp.EntityList // as in the file, where a key may appear several times
	keys    openpgp.EntityList // each key once
}

// ParseKeyring reads public keys in binary form, or in one or more armored blocks. Errors quote nothing of the input.
func ParseKeyring(data []byte) (Keyring, error) {
	if len(data) > MaxKeyringFile {
		return Keyring{}, fmt.Errorf("it has more than %d bytes", MaxKeyringFile)
	}
	packets, err := dearmor(data)
	var keys openpgp.EntityList
	if err == nil {
		keys, err = openpgp.ReadKeyRing(bytes.NewReader(packets))
	}
	if err != nil || len(keys) == 0 {
		return Keyring{}, errors.New("it holds no usable OpenPGP public key; use the output of gpg --export")
	}
	for _, key := range keys {
		if key.PrivateKey != nil {
			return Keyring{}, errors.New("it holds a private key; use the output of gpg --export")
		}
	}
	k := Keyring{exports: keys, keys: mergeExports(keys)}
	if err := k.checkRevocationsApplied(packets); err != nil {
		return Keyring{}, err
	}
	return k, nil
}

// dearmor returns the packets of all armored blocks, or data itself if it is binary.
func dearmor(data []byte) ([]byte, error) {
	if len(data) > 0 && data[0]&0x80 != 0 && !bytes.HasPrefix(data, []byte("\ufeff")) {
		return data, nil
	}
	var out bytes.Buffer
	for _, text := range bytes.Split(data, armorStart)[1:] {
		block, err := armor.Decode(bytes.NewReader(slices.Concat(armorStart, text)))
		if err == nil {
			_, err = out.ReadFrom(block.Body)
		}
		if err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}

// Armor returns the keys as text, without the certifications by other keys, which make up most of a vendor's key file.
func (k Keyring) Armor() (string, error) {
	var out strings.Builder
	w, err := armor.Encode(&out, openpgp.PublicKeyType, nil)
	if err != nil {
		return "", err
	}
	for _, key := range k.exports {
		small := *key
		small.Identities = map[string]*openpgp.Identity{}
		if primary := key.PrimaryIdentity(); primary != nil {
			identity := *primary
			identity.Signatures = slices.DeleteFunc(slices.Clone(primary.Signatures), func(s *packet.Signature) bool {
				return s != primary.SelfSignature && !slices.Contains(primary.Revocations, s)
			})
			small.Identities[identity.Name] = &identity
		}
		if err := small.Serialize(w); err != nil {
			return "", err
		}
	}
	err = w.Close()
	return out.String() + "\n", err
}

// Fingerprints lists the fingerprints of the primary keys.
func (k Keyring) Fingerprints() (out []string) {
	for _, key := range k.keys {
		out = append(out, fmt.Sprintf("%X", key.PrimaryKey.Fingerprint))
	}
	return out
}

// SplitClearsigned returns the signed text of a cleartext message and its signature, for Verify. Text around the message
// is dropped. ok is false if data has no such message.
func SplitClearsigned(data []byte) (text, signature []byte, ok bool) {
	block, _ := clearsign.Decode(data)
	if block == nil {
		return nil, nil, false
	}
	signature, err := io.ReadAll(block.ArmoredSignature.Body)
	return block.Bytes, signature, err == nil
}

// ParseSignature returns the binary form of an armored or binary detached signature, and reports whether data is one.
func ParseSignature(data []byte) ([]byte, bool) {
	packets, err := dearmor(data)
	if err != nil || len(packets) > MaxSignature {
		return nil, false
	}
	return packets, firstSignature(packets) != nil
}

// Verify checks a binary detached signature, and returns the fingerprint of the signer's primary key. It refuses
// expired and revoked keys, and SHA-1. A read error from signed is returned unwrapped.
func (k Keyring) Verify(signed io.Reader, signature []byte) (string, error) {
	source := &errorRecorder{Reader: signed}
	_, signer, err := openpgp.VerifyDetachedSignatureAndHash(k.keys, source, bytes.NewReader(signature), strongHashes, nil)
	switch first := firstSignature(signature); {
	case source.err != nil:
		return "", source.err
	case errors.Is(err, pgperrors.ErrUnknownIssuer):
		return "", fmt.Errorf("%w: %s is not in the keyring; if the vendor has a new key, check it and add it",
			ErrSignature, issuer(first))
	case err != nil && first != nil && !slices.Contains(strongHashes, first.Hash):
		return "", fmt.Errorf("%w: it uses %v, which is too weak", ErrSignature, first.Hash)
	case err != nil:
		return "", fmt.Errorf("%w: %s", ErrSignature, strings.TrimPrefix(err.Error(), "openpgp: "))
	}
	return fmt.Sprintf("%X", signer.PrimaryKey.Fingerprint), nil
}

// SignedAt returns the time of the signature that Verify would check, or zero if there is none. It verifies nothing.
func (k Keyring) SignedAt(signature []byte) time.Time {
	for packets := packet.NewReader(bytes.NewReader(signature)); ; {
		next, err := packets.Next()
		s, ok := next.(*packet.Signature)
		if err != nil || !ok || s.IssuerKeyId == nil {
			return time.Time{}
		}
		if len(k.keys.KeysByIdUsage(*s.IssuerKeyId, packet.KeyFlagSign)) > 0 {
			return s.CreationTime.UTC()
		}
	}
}

// firstSignature returns the first packet if it is a signature, or nil.
func firstSignature(packets []byte) *packet.Signature {
	first, err := packet.Read(bytes.NewReader(packets))
	if s, ok := first.(*packet.Signature); ok && err == nil {
		return s
	}
	return nil
}

func issuer(s *packet.Signature) string {
	if s != nil && s.IssuerKeyId != nil {
		return fmt.Sprintf("key %016X", *s.IssuerKeyId)
	}
	return "its key"
}

// errorRecorder tells a failed download from a bad signature.
type errorRecorder struct {
	io.Reader
	err error
}

func (r *errorRecorder) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}
