package pgp

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"loggia/internal/pgp/pgptest"
)

// stored returns a keyring as it is after the way through the cluster state.
func stored(t *testing.T, text string) Keyring {
	t.Helper()
	keyring, err := ParseKeyring([]byte(text))
	if err == nil {
		text, err = keyring.Armor()
	}
	if err == nil {
		keyring, err = ParseKeyring([]byte(text))
	}
	if err != nil {
		t.Fatal(err)
	}
	return keyring
}

func TestVerify(t *testing.T) {
	first, second := pgptest.NewKey(t), pgptest.NewKey(t)
	keyring := stored(t, "Our keys:\n"+first.Public()+second.Public())
	signature, _ := ParseSignature([]byte(second.SignArmored("text")))
	if signer, err := keyring.Verify(strings.NewReader("text"), signature); err != nil || signer != keyring.Fingerprints()[1] {
		t.Errorf("signer %s, %v", signer, err)
	}
	if _, err := keyring.Verify(strings.NewReader("other text"), signature); !errors.Is(err, ErrSignature) {
		t.Errorf("other text: %v", err)
	}
	if _, err := keyring.Verify(iotest.ErrReader(io.ErrUnexpectedEOF), signature); err != io.ErrUnexpectedEOF {
		t.Errorf("a failed download: %v", err)
	}
	if err := second.RevokeKey(packet.KeyCompromised, "", nil); err != nil {
		t.Fatal(err)
	}
	if _, err := stored(t, second.Public()).Verify(strings.NewReader("text"), signature); !errors.Is(err, ErrSignature) {
		t.Errorf("a revoked key: %v", err)
	}
}

func TestKeyringRefusesOtherFiles(t *testing.T) {
	var private bytes.Buffer
	if err := pgptest.NewKey(t).SerializePrivate(&private, nil); err != nil {
		t.Fatal(err)
	}
	for data, want := range map[string]string{private.String(): "private key", "": "no usable", "<html>": "no usable"} {
		if _, err := ParseKeyring([]byte(data)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func FuzzInputs(f *testing.F) {
	key := pgptest.NewKey(f)
	for _, seed := range []string{key.Public(), key.Sign("text"), key.SignArmored("text"), key.Clearsign("text")} {
		f.Add([]byte(seed))
	}
	keyring, _ := ParseKeyring([]byte(key.Public()))
	f.Fuzz(func(t *testing.T, data []byte) {
		if k, err := ParseKeyring(data); err == nil {
			_, _ = k.Armor()
		}
		text, signature, ok := SplitClearsigned(data)
		if !ok {
			signature, _ = ParseSignature(data)
		}
		if _, err := keyring.Verify(bytes.NewReader(text), signature); err == nil && string(text) != "text" {
			t.Errorf("%q passes as signed", text)
		}
	})
}
