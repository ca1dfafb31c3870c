// Package pgptest signs files as a vendor does, for tests.
package pgptest

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

// Key is a vendor's key pair.
type Key struct {
	*openpgp.Entity
	t      testing.TB
	config *packet.Config // for signatures
}

// NewKey generates a key that was created in 2020.
func NewKey(t testing.TB) Key {
	created := func() time.Time { return time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC) }
	entity, err := openpgp.NewEntity("Vendor", "", "images@example.org", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, Time: created})
	if err != nil {
		t.Fatal(err)
	}
	return Key{Entity: entity, t: t}
}

// At returns the key with a fixed time for its signatures.
func (k Key) At(when time.Time) Key {
	k.config = &packet.Config{Time: func() time.Time { return when }}
	return k
}

func (k Key) text(write func(io.Writer) error) string {
	var out strings.Builder
	if err := write(&out); err != nil {
		k.t.Fatal(err)
	}
	return out.String()
}

func (k Key) Public() string {
	return k.text(func(out io.Writer) error {
		w, err := armor.Encode(out, openpgp.PublicKeyType, nil)
		if err != nil {
			return err
		}
		if err := k.Serialize(w); err != nil {
			return err
		}
		return w.Close()
	}) + "\n"
}

// Sign returns a binary detached signature.
func (k Key) Sign(content string) string {
	return k.text(func(w io.Writer) error { return openpgp.DetachSign(w, k.Entity, strings.NewReader(content), k.config) })
}

// SignArmored returns an armored detached signature.
func (k Key) SignArmored(content string) string {
	return k.text(func(w io.Writer) error {
		return openpgp.ArmoredDetachSign(w, k.Entity, strings.NewReader(content), k.config)
	})
}

// Clearsign returns a cleartext message.
func (k Key) Clearsign(content string) string {
	return k.text(func(out io.Writer) error {
		w, err := clearsign.Encode(out, k.PrivateKey, k.config)
		if err != nil {
			return err
		}
		if _, err := io.WriteString(w, content); err != nil {
			return err
		}
		return w.Close()
	})
}
