package main

import (
	"strings"
	"testing"

	"loggia/internal/textinput"
)

func TestSecretInPlaceOfItsPathIsNotPrinted(t *testing.T) {
	const secret = "Aa1Bb2Cc3Dd4Ee5Ff6Gg7Hh8"
	isolateUser(t)
	for _, line := range []string{
		"whoami --token-file", "pull g/i/latest -o disk.raw --verify-key", "channel set g/i/stable --require-key",
		"acl principal key add ci key1", "context add a --token-file",
	} {
		_, err := runOffline(t, append(strings.Fields(line), secret)...)
		if err == nil || strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), textinput.ErrSecretAsPath.Error()) {
			t.Errorf("%s: %v", line, err)
		}
	}
}
