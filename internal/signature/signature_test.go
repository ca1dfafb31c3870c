package signature

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func block(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func pkcs8(key any) string { return block("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))) }

func newKey() PrivateKey {
	return must(ParsePrivateKey([]byte(pkcs8(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))))))
}

func application() Statement {
	return Statement{Name: "Prod/@Agent/1.0.0",
		Disks: []Disk{{0, 5, strings.Repeat("b", 64)}, {-1, 512, strings.Repeat("a", 64)}},
		App:   &App{Install: "abc", Actions: []Action{{Name: "abc", Parameters: []Parameter{{Name: "abc", Required: true}}}}}}
}

func TestStatementIsFrozen(t *testing.T) {
	want := strings.NewReplacer("A", strings.Repeat("a", 64), "B", strings.Repeat("b", 64),
		"X", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
		"E", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855").Replace(`loggia-version-statement 1
name prod/@agent/1.0.0
disk os 512 A
disk 0 5 B
install X
update E
remove E
package-file E
config-file E
rerun false
action X E
parameter X E true
`)
	if got := string(must(application().Bytes())); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestStatementRefusesInjectedFields(t *testing.T) {
	good := application().Disks
	for _, s := range []Statement{{Name: "g/i/1.0.0"}, {Name: "g/1.0.0", Disks: good}, {Name: "g//1.0.0", Disks: good},
		{Name: "g/i/1.0.0\ndisk", Disks: good}, {Name: "g/i/1.0.0", Disks: []Disk{{Root: strings.Repeat("a", 61) + "\naa"}}}} {
		if text, err := s.Bytes(); err == nil {
			t.Errorf("accepted %q", text)
		}
	}
}

func TestSignatureCoversEveryField(t *testing.T) {
	key, other, statement := newKey(), newKey(), must(application().Bytes())
	bundles := [][]byte{[]byte("junk"), must(other.Sign([]byte("other"))), must(key.Sign(statement))}
	trusted := []PublicKey{other.Public, key.Public}
	if signer, ok := Verify(statement, bundles, trusted); !ok || signer.ID() != key.Public.ID() {
		t.Fatalf("signed by %s: %t", signer.ID(), ok)
	}
	if !bytes.Equal(bundles[2], must(key.Sign(statement))) {
		t.Error("signing again gives another bundle")
	}
	if _, ok := Verify(statement, bundles, trusted[:1]); ok {
		t.Error("another key passes")
	}
	for n, change := range []func(*Statement){
		func(s *Statement) { s.Name = "dev/@agent/1.0.0" }, func(s *Statement) { s.Name = "prod/@agent/1.0.1" },
		func(s *Statement) { s.Disks = s.Disks[1:] }, func(s *Statement) { s.Disks[0].LUN++ },
		func(s *Statement) { s.Disks[0].Size++ }, func(s *Statement) { s.Disks[0].Root = s.Disks[1].Root },
		func(s *Statement) { s.App = nil }, func(s *Statement) { s.App.Install, s.App.Update = "", "abc" },
		func(s *Statement) { s.App.Remove = "x" }, func(s *Statement) { s.App.PackageFile = "x" },
		func(s *Statement) { s.App.ConfigFile = "x" }, func(s *Statement) { s.App.Rerun = true },
		func(s *Statement) { s.App.Actions[0].Script = "x" }, func(s *Statement) { s.App.Actions[0].Parameters[0].Default = "x" },
	} {
		s := application()
		change(&s)
		if _, ok := Verify(must(s.Bytes()), bundles, trusted); ok {
			t.Errorf("change %d passes", n)
		}
	}
}

func TestKeyFiles(t *testing.T) {
	key := newKey()
	private, public := pkcs8(key.key), string(key.Public.PEM())
	sec1 := block("EC PARAMETERS", []byte{6, 0}) + block("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(key.key)))
	p384 := must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	for text, want := range map[string]string{
		private: "", sec1: "", "comment\n" + private + public: "", "\ufeff  " + strings.ReplaceAll(private, "\n", " \r\n\t"): "",
		"": "must be PEM", private[:100]: "must be PEM", public: "not 0", private + sec1: "not 2",
		pkcs8(p384): "P-256", pkcs8(ed25519.NewKeyFromSeed(make([]byte, 32))): "P-256", block("RSA PRIVATE KEY", []byte{1}): "P-256",
		block("ENCRYPTED SIGSTORE PRIVATE KEY", []byte{1}): "--print-statement", private + strings.Repeat("\n", MaxKeyFile): "at most",
	} {
		got, err := ParsePrivateKey([]byte(text))
		if want == "" && (err != nil || got.Public.ID() != key.Public.ID()) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("private key %.60q: %v, want %q", text, err, want)
		}
	}
	if keys, err := ParsePublicKeys([]byte(string(newKey().Public.PEM()) + public)); err != nil || keys[1].ID() != key.Public.ID() {
		t.Errorf("two public keys: %v", err)
	}
	for text, want := range map[string]string{
		private: "-pubout", public[:60] + "\n" + public: "must be PEM", block("CERTIFICATE", []byte{1}): "only PUBLIC KEY",
		block("PUBLIC KEY", must(x509.MarshalPKIXPublicKey(&p384.PublicKey))): "P-256", strings.Repeat(public, MaxPublicKeys+1): "at most",
	} {
		if _, err := ParsePublicKeys([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("public key %.60q: %v, want %q", text, err, want)
		}
	}
}

func TestParseBundleRefusals(t *testing.T) {
	good := string(must(newKey().Sign([]byte("statement"))))
	replace := func(old, with string) string { return strings.Replace(good, old, with, 1) }
	for text, want := range map[string]string{
		"": "in JSON", good + good: "in JSON", good + strings.Repeat(" ", MaxBundle): "at most",
		`{"base64Signature":"MA=="}`: "--new-bundle-format", replace("publicKey", "certificate"): "keyless",
		replace("messageSignature", "dsseEnvelope"): "attestation", replace("SHA2_256", "SHA2_512"): "P-256",
		replace(`"hint":"`, `"hint":"\u001b`): "printable", replace(`"signature":"`, `"signature":"AAAA`): "P-256",
	} {
		if _, err := ParseBundle([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.200q: %v, want %q", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	key := newKey()
	f.Add(must(key.Sign([]byte("signed"))))
	f.Add(key.Public.PEM())
	f.Add([]byte(pkcs8(key.key)))
	f.Fuzz(func(t *testing.T, text []byte) {
		if b, err := ParseBundle(text); err == nil {
			if again, err := ParseBundle(b.JSON); err != nil || again.Digest != b.Digest || !bytes.Equal(again.Value, b.Value) {
				t.Errorf("the compact form differs: %v", err)
			}
		}
		if _, ok := Verify([]byte("never signed"), [][]byte{text}, []PublicKey{key.Public}); ok {
			t.Error("a forged bundle passes")
		}
		if keys, err := ParsePublicKeys(text); err == nil && must(ParsePublicKeys(keys[0].PEM()))[0].ID() != keys[0].ID() {
			t.Error("a public key changes when it is written")
		}
		if private, err := ParsePrivateKey(text); err == nil {
			if _, ok := Verify(text, [][]byte{must(private.Sign(text))}, []PublicKey{private.Public}); !ok {
				t.Error("an accepted key cannot sign")
			}
		}
	})
}
