package main

import (
	"strings"
	"testing"

	"loggia/cmd/loggia/workflow/setup"
)

func TestSecretInPlaceOfItsPathIsNotPrinted(t *testing.T) {
	const secret = "Aa1Bb2Cc3Dd4Ee5Ff6Gg7Hh8"
	errorOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"--token-file":  errorOf((&cli{tokenFile: secret}).currentToken()),
		"--verify-key":  (&verifyFlags{files: []string{secret}}).load(),
		"--require-key": errorOf(readRequiredKey(secret)),
		"a JWK":         errorOf(readSmall(secret, maxKeyFile)),
		"a saved path":  errorOf(setup.PermanentPath("--token-file", secret)),
	} {
		if err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
