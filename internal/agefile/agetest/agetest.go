// Package agetest creates age keys for tests.
package agetest

import "filippo.io/age"

// NewKey returns a key pair in the notation of age-keygen.
func NewKey() (public, private string) {
	//lint:ignore SA1019 age-keygen creates such keys by default, and age before 1.3 reads no other kind
	key, err := age.GenerateX25519Identity()
	if err != nil {
		panic(err) // only if the system has no random numbers
	}
	return key.Recipient().String(), key.String()
}
