// Package signer makes signing keys for tests.
package signer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"testing"

	"loggia/internal/signature"
)

// Key is a new ECDSA P-256 key.
type Key struct {
	Public     signature.PublicKey
	PrivatePEM string

	t       testing.TB
	private signature.PrivateKey
}

// New returns a random key.
func New(t testing.TB) Key {
	t.Helper()
	generated, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(generated)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	private, err := signature.ParsePrivateKey(text)
	if err != nil {
		t.Fatal(err)
	}
	return Key{Public: private.Public, PrivatePEM: string(text), t: t, private: private}
}

// Sign returns a bundle for a statement.
func (k Key) Sign(statement []byte) []byte {
	k.t.Helper()
	bundle, err := k.private.Sign(statement)
	if err != nil {
		k.t.Fatal(err)
	}
	return bundle
}
