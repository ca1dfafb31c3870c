package textinput

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

func TestSecretsAreNotPrintedAsPaths(t *testing.T) {
	for _, secret := range []string{
		"-----BEGIN PRIVATE KEY-----\nabc\n-----END PRIVATE KEY-----",
		"[default]\naws_secret_access_key = a.bcd",
		"eyJhbGciOiJub25lIn0." + strings.Repeat("eyJ", 200) + ".c2lnbmF0dXJl",
		"/q3Zx/9Lk+Pw0/aB7cD1eF2/gH3iJ4kL5mN6oP7qR8s=",
		"s.Aa1Bb2Cc3Dd4Ee5Ff6Gg7Hh8",
		strings.Repeat("0f", 16),
		`{"kty":"EC","d":"Aa1Bb2Cc3"}`,
	} {
		if _, err := ReadFile(secret); !errors.Is(err, ErrSecretAsPath) || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%.20q: %v", secret, err)
		}
	}
	for _, path := range []string{"token", "MyCompanySigningKey.pem", "no/such/directory/of/some/length/token",
		filepath.Join(t.TempDir(), "Missing", "ProductionToken")} {
		if _, err := ReadFile(path); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
