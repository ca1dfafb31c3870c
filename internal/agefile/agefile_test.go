package agefile

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func classicKey() (public, private string) {
	//lint:ignore SA1019 age-keygen creates such keys by default, and age before 1.3 reads no other kind
	key := must(age.GenerateX25519Identity())
	return key.Recipient().String(), key.String()
}

func hybridKey() (public, private string) {
	key := must(age.GenerateHybridIdentity())
	return key.Recipient().String(), key.String()
}

func encrypted(content string, public ...string) ([]byte, Identity) {
	var file bytes.Buffer
	own := must(must(ParseRecipients(public)).Encrypt(&file, func(w io.Writer) error {
		_, err := io.WriteString(w, content)
		return err
	}))
	return file.Bytes(), own
}

func decrypted(file []byte, identities ...Identity) (string, error) {
	r, _, err := Open(bytes.NewReader(file), identities...)
	if err != nil {
		return "", err
	}
	content, err := io.ReadAll(r)
	return string(content), err
}

func TestEachRecipientAndTheWriterOpenAFile(t *testing.T) {
	for _, generate := range []func() (string, string){classicKey, hybridKey} {
		first, firstPrivate := generate()
		second, secondPrivate := generate()
		file, own := encrypted("state", first, second)
		var armored bytes.Buffer
		w := armor.NewWriter(&armored)
		must(w.Write(file))
		must(0, w.Close())

		keys := must(ParseIdentities([]byte("# created today\n\n  " + firstPrivate + " \n" + secondPrivate + " # spare")))
		for _, identity := range append(keys, own) {
			for _, form := range [][]byte{file, armored.Bytes()} {
				if got, err := decrypted(form, identity); got != "state" || err != nil {
					t.Errorf("got %q, %v", got, err)
				}
			}
		}
		other, _ := encrypted("later", first)
		if _, err := decrypted(other, own); err == nil {
			t.Error("the writer's key opens another file")
		}
	}
}

func TestOpenRefuses(t *testing.T) {
	public, private := classicKey()
	_, stranger := classicKey()
	file, _ := encrypted("state", public)
	if _, err := decrypted(file); !errors.Is(err, ErrNoIdentity) {
		t.Errorf("without a key: %v", err)
	}
	if _, err := decrypted(file, must(ParseIdentities([]byte(stranger)))...); !errors.Is(err, ErrWrongIdentity) {
		t.Errorf("with another key: %v", err)
	}
	keys := must(ParseIdentities([]byte(private)))
	for i := len(magic); i < len(file); i++ {
		damaged := bytes.Clone(file)
		damaged[i] ^= 1
		for _, bad := range [][]byte{damaged, file[:i]} {
			if _, err := decrypted(bad, keys...); err == nil {
				t.Fatalf("a file that is damaged or ends at byte %d opens", i)
			}
		}
	}
	if got, err := decrypted([]byte("plain"), keys...); got != "plain" || err != nil {
		t.Errorf("a plain file: %q, %v", got, err)
	}
}

func TestBadKeysAreExplainedAndNotShown(t *testing.T) {
	public, private := classicKey()
	hybrid, _ := hybridKey()
	check := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(strings.ToUpper(err.Error()), private[16:20]) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for want, keys := range map[string][]string{
		"at least one": nil,
		"private key":  {public, strings.ToLower(private)},
		"mistyped":     {"age1qq"},
		"SSH key":      {"ssh-ed25519 AAAA"},
		"post-quantum": {public, hybrid},
	} {
		_, err := ParseRecipients(keys)
		check(err, want)
	}
	file, _ := encrypted(private, public)
	for want, text := range map[string]string{
		"no key":     "# nothing\n",
		"public key": public,
		"key 2":      private + "\n" + private[:60],
		"passphrase": string(file),
	} {
		_, err := ParseIdentities([]byte(text))
		check(err, want)
	}
}

func TestFingerprintIgnoresOrderAndRepeats(t *testing.T) {
	a, _ := classicKey()
	b, _ := classicKey()
	of := func(keys ...string) string { return must(ParseRecipients(keys)).Fingerprint() }
	if of(a, b) != of(b, " "+a, b) || of(a) == of(a, b) || len(of(a)) != 8 {
		t.Errorf("fingerprints %s, %s and %s", of(a, b), of(b, a, b), of(a))
	}
}

func FuzzKeyFile(f *testing.F) {
	public, private := classicKey()
	f.Add([]byte("# public key: " + public + "\n" + private + "\n"))
	f.Add([]byte(public))
	f.Fuzz(func(t *testing.T, text []byte) {
		identities, notPrivate := ParseIdentities(text)
		recipients, notPublic := ParseRecipients(KeyLines(text))
		if notPrivate == nil && (notPublic == nil || len(identities) == 0) || notPublic == nil && recipients.Empty() {
			t.Errorf("%q gives %d private keys, and as public keys: %v", text, len(identities), notPublic)
		}
	})
}

func TestArmorMayFollowBlankLines(t *testing.T) {
	public, _ := classicKey()
	file, key := encrypted("content", public)
	text := bytes.NewBufferString(strings.Repeat(" \r\n", 100))
	w := armor.NewWriter(text)
	must(w.Write(file))
	must(0, w.Close())
	if got, err := decrypted(text.Bytes(), key); got != "content" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
