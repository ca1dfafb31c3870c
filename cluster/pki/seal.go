package pki

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
)

// SecretSize is the length of a cluster's secret, in bytes.
const SecretSize = 32

// ErrSeal means that a sealed value cannot be decrypted with the given secret.
var ErrSeal = errors.New("sealed key")

// Each purpose derives its own key, so that one kind of sealed value cannot be substituted for another.
const (
	purposeCA         = "loggia CA key 1"
	purposeSigning    = "loggia signing key 1"
	purposeGossip     = "loggia gossip key 1"
	purposeDeployment = "loggia deployment 1"
)

// sealer derives the key of AES-256-GCM from the cluster's secret (HKDF, RFC 5869).
func sealer(secret []byte, purpose string) (cipher.AEAD, error) {
	if len(secret) != SecretSize {
		return nil, fmt.Errorf("%w: secret of %d bytes, want %d", ErrSeal, len(secret), SecretSize)
	}
	key, err := hkdf.Key(sha256.New, secret, nil, purpose, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// Seal encrypts the authority's key under the cluster's secret: logs and snapshots never hold
// the plain key.
func (c *CA) Seal(secret []byte) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(c.key)
	if err != nil {
		return nil, fmt.Errorf("encode CA key: %w", err)
	}
	return seal(secret, purposeCA, der, c.cert.Raw)
}

func seal(secret []byte, purpose string, plain, bound []byte) ([]byte, error) {
	aead, err := sealer(secret, purpose)
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, aead.NonceSize())
	_, _ = rand.Read(nonce) // never fails since Go 1.24
	return aead.Seal(nonce, nonce, plain, bound), nil
}

func open(secret []byte, purpose string, sealed, bound []byte) ([]byte, error) {
	aead, err := sealer(secret, purpose)
	if err != nil {
		return nil, err
	}
	if len(sealed) < aead.NonceSize() {
		return nil, fmt.Errorf("%w: too short", ErrSeal)
	}
	plain, err := aead.Open(nil, sealed[:aead.NonceSize()], sealed[aead.NonceSize():], bound)
	if err != nil {
		return nil, fmt.Errorf("%w: cannot be decrypted with the cluster secret", ErrSeal)
	}
	return plain, nil
}

// SealSigningKey encrypts an access-token signing key (PKCS #8) with the cluster secret. Decrypting it requires the
// same id.
func SealSigningKey(id string, der, secret []byte) ([]byte, error) {
	return seal(secret, purposeSigning, der, []byte(id))
}

// OpenSigningKey decrypts the result of SealSigningKey.
func OpenSigningKey(id string, sealed, secret []byte) ([]byte, error) {
	return open(secret, purposeSigning, sealed, []byte(id))
}

// Unseal decrypts the result of Seal. certPEM must be the same CA's certificate.
func Unseal(certPEM, sealed, secret []byte) (*CA, error) {
	cert, err := ParseCert(certPEM)
	if err != nil {
		return nil, err
	}
	der, err := open(secret, purposeCA, sealed, cert.Raw)
	if err != nil {
		return nil, err
	}
	key, err := parseKey(encode("PRIVATE KEY", der))
	if err != nil {
		return nil, err
	}
	return &CA{cert, key}, nil
}

// SealGossipKey encrypts a gossip key with the cluster secret.
func SealGossipKey(key, secret []byte) ([]byte, error) { return seal(secret, purposeGossip, key, nil) }

// OpenGossipKey decrypts the result of SealGossipKey.
func OpenGossipKey(sealed, secret []byte) ([]byte, error) {
	return open(secret, purposeGossip, sealed, nil)
}

// SealDeployment encrypts the input of one run of a template deployment with the cluster secret.
func SealDeployment(run string, input, secret []byte) ([]byte, error) {
	return seal(secret, purposeDeployment, input, []byte(run))
}

// OpenDeployment decrypts the result of SealDeployment.
func OpenDeployment(run string, sealed, secret []byte) ([]byte, error) {
	return open(secret, purposeDeployment, sealed, []byte(run))
}
