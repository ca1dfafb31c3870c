package pgp

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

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
		keyring.SignedAt(signature)
		if _, err := keyring.Verify(bytes.NewReader(text), signature); err == nil && string(text) != "text" {
			t.Errorf("%q passes as signed", text)
		}
	})
}

func TestKeyListedTwice(t *testing.T) {
	for name, c := range map[string]struct {
		change func(key pgptest.Key) error
		subkey bool
	}{
		"revoked":                     {change: func(k pgptest.Key) error { return k.RevokeKey(packet.KeyRetired, "", nil) }},
		"revoked, signed by a subkey": {func(k pgptest.Key) error { k.Subkeys = nil; return k.RevokeKey(packet.KeyRetired, "", nil) }, true},
		"revoked subkey": {func(k pgptest.Key) error {
			return k.RevokeSubkey(&k.Subkeys[1], packet.KeyRetired, "", nil)
		}, true},
		"expired": {change: func(k pgptest.Key) error {
			identity, lifetime := k.PrimaryIdentity(), uint32(60)
			identity.SelfSignature.CreationTime, identity.SelfSignature.KeyLifetimeSecs = time.Now(), &lifetime
			return identity.SelfSignature.SignUserId(identity.Name, k.PrimaryKey, k.PrivateKey, nil)
		}},
	} {
		key := pgptest.NewKey(t)
		if c.subkey {
			if err := key.AddSigningSubkey(&packet.Config{Algorithm: packet.PubKeyAlgoEdDSA}); err != nil {
				t.Fatal(err)
			}
		}
		older, signature := key.Public(), []byte(key.Sign("text"))
		if _, err := stored(t, older+older).Verify(strings.NewReader("text"), signature); err != nil {
			t.Errorf("%s, before the change: %v", name, err)
		}
		if err := c.change(key); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{older + key.Public(), key.Public() + older} {
			keyring := stored(t, text)
			_, err := keyring.Verify(strings.NewReader("text"), signature)
			if !errors.Is(err, ErrSignature) || len(keyring.Fingerprints()) != 1 {
				t.Errorf("%s: %v, keys %v", name, err, keyring.Fingerprints())
			}
		}
	}
}

func TestAppendedRevocationIsNotSkipped(t *testing.T) {
	key := pgptest.NewKey(t)
	file, _ := dearmor([]byte(key.Public() + pgptest.NewKey(t).Public()))
	packets := bytes.NewBuffer(file)
	if err := errors.Join(key.RevokeKey(packet.KeyRetired, "", nil), key.Revocations[0].Serialize(packets)); err != nil {
		t.Fatal(err)
	}
	if _, err := ParseKeyring(packets.Bytes()); err == nil || !strings.Contains(err.Error(), "revocation") {
		t.Errorf("got %v", err)
	}
}

func TestSignedAtIgnoresOtherKeys(t *testing.T) {
	key, then := pgptest.NewKey(t), time.Date(2021, 1, 1, 0, 0, 0, 0, time.UTC)
	signatures := pgptest.NewKey(t).Sign("text") + key.At(then).Sign("text")
	if got := stored(t, key.Public()).SignedAt([]byte(signatures)); !got.Equal(then) {
		t.Errorf("got %v", got)
	}
}
