package signature

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// Limits of key files.
const (
	MaxKeyFile    = 16 << 10 // bytes
	MaxPublicKeys = 16
)

const createKey = "create one with: openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256"

var errKeyType = errors.New("must be an ECDSA P-256 key; " + createKey)

// PublicKey verifies signatures.
type PublicKey struct {
	key *ecdsa.PublicKey
	der []byte // PKIX
}

// PrivateKey makes signatures.
type PrivateKey struct {
	key    *ecdsa.PrivateKey
	Public PublicKey
}

func newPublicKey(key any) (PublicKey, error) {
	ec, ok := key.(*ecdsa.PublicKey)
	if !ok || ec.Curve != elliptic.P256() {
		return PublicKey{}, errKeyType
	}
	der, err := x509.MarshalPKIXPublicKey(ec)
	return PublicKey{ec, der}, err
}

// ID returns the key's hint as cosign computes it: the SHA-256 of its PKIX form, in base64.
func (k PublicKey) ID() string {
	sum := sha256.Sum256(k.der)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// PEM returns the key in the form that ParsePublicKeys reads.
func (k PublicKey) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: k.der})
}

// Signed reports whether value is the key's signature of a SHA-256 digest.
func (k PublicKey) Signed(digest [sha256.Size]byte, value []byte) bool {
	return ecdsa.VerifyASN1(k.key, digest[:], value)
}

// pemBlocks returns the blocks of a key file. It tolerates indentation and any line endings, but no damaged block.
func pemBlocks(text []byte) ([]*pem.Block, error) {
	if len(text) > MaxKeyFile {
		return nil, fmt.Errorf("must have at most %d bytes", MaxKeyFile)
	}
	var rest []byte
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\r' || r == '\n' || r == '\ufeff' }) {
		rest = append(append(rest, bytes.TrimSpace(line)...), '\n')
	}
	var blocks []*pem.Block
	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	if len(blocks) == 0 || len(blocks) != bytes.Count(text, []byte("-----BEGIN")) {
		return nil, errors.New("must be PEM, with complete -----BEGIN and -----END blocks")
	}
	return blocks, nil
}

// ParsePublicKeys reads one or more PUBLIC KEY blocks.
func ParsePublicKeys(text []byte) ([]PublicKey, error) {
	blocks, err := pemBlocks(text)
	if err != nil {
		return nil, err
	}
	if len(blocks) > MaxPublicKeys {
		return nil, fmt.Errorf("must hold at most %d keys", MaxPublicKeys)
	}
	var keys []PublicKey
	for _, block := range blocks {
		if strings.Contains(block.Type, "PRIVATE KEY") || block.Type == "EC PARAMETERS" {
			return nil, errors.New("holds a private key; extract the public key with: openssl pkey -pubout -in FILE")
		}
		if block.Type != "PUBLIC KEY" {
			return nil, fmt.Errorf("holds a %.40q block; it must hold only PUBLIC KEY blocks", block.Type)
		}
		parsed, err := x509.ParsePKIXPublicKey(block.Bytes)
		if err != nil {
			return nil, errKeyType
		}
		key, err := newPublicKey(parsed)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// ParsePrivateKey reads one unencrypted key in PKCS #8 or SEC 1 form.
func ParsePrivateKey(text []byte) (PrivateKey, error) {
	blocks, err := pemBlocks(text)
	if err != nil {
		return PrivateKey{}, err
	}

	var found []any
	for _, block := range blocks {
		var key any
		switch {
		case strings.HasPrefix(block.Type, "ENCRYPTED"), block.Headers["DEK-Info"] != "":
			return PrivateKey{}, errors.New("is encrypted; sign the output of loggia sign --print-statement " +
				"with cosign sign-blob, or decrypt an OpenSSL key with: openssl pkey -in FILE")
		case block.Type == "PRIVATE KEY":
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
		case block.Type == "EC PRIVATE KEY":
			key, err = x509.ParseECPrivateKey(block.Bytes)
		case !strings.HasSuffix(block.Type, "PRIVATE KEY"): // such as EC PARAMETERS
			continue
		}
		if err != nil {
			return PrivateKey{}, errKeyType
		}
		found = append(found, key)
	}

	if len(found) != 1 {
		return PrivateKey{}, fmt.Errorf("must hold 1 private key, not %d; %s", len(found), createKey)
	}
	key, ok := found[0].(*ecdsa.PrivateKey)
	if !ok {
		return PrivateKey{}, errKeyType
	}
	public, err := newPublicKey(&key.PublicKey)
	return PrivateKey{key, public}, err
}
