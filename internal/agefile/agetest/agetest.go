// Package agetest creates age keys for tests.
package agetest

import "filippo.io/age"

// NewKey returns a key pair in the notation of age-keygen.
func NewKey() (public, private string) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		panic(err) // only if the system has no random numbers
	}
	return key.Recipient().String(), key.String()
}
