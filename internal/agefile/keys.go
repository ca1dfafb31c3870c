// Package agefile reads and writes files in the format of the age tool (https://age-encryption.org/v1). It supports
// age's own keys, both classic and post-quantum.
package agefile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"loggia/internal/textinput"
)

const (
	publicPrefix       = "age1"
	hybridPublicPrefix = "age1pq1"
	secretPrefix       = "AGE-SECRET-KEY-"
)

// Recipients are the public keys to which a file is encrypted. The zero value has none.
type Recipients struct {
	keys        []age.Recipient
	fingerprint string
}

// ParseRecipients parses one or more public keys. Its errors never show a private key.
func ParseRecipients(texts []string) (Recipients, error) {
	if len(texts) == 0 {
		return Recipients{}, errors.New("needs at least one public key, which starts with age1; create one with age-keygen")
	}
	var r Recipients
	var seen []string
	for _, text := range texts {
		text = textinput.Trim(text)
		key, err := parseRecipient(text)
		if err != nil {
			return Recipients{}, err
		}
		if !slices.Contains(seen, text) {
			seen = append(seen, text)
			r.keys = append(r.keys, key)
		}
	}
	if _, err := age.Encrypt(io.Discard, r.keys...); err != nil { // such as classic keys beside post-quantum ones
		return Recipients{}, fmt.Errorf("these keys cannot be used: %w", err)
	}
	slices.Sort(seen)
	r.fingerprint = fmt.Sprintf("%.4x", sha256.Sum256([]byte(strings.Join(seen, "\n"))))
	return r, nil
}

func parseRecipient(text string) (key age.Recipient, err error) {
	switch {
	case strings.Contains(strings.ToUpper(text), secretPrefix):
		return nil, errors.New("a private key was given, and is not shown; give its public key, which age-keygen -y KEYFILE prints")
	case strings.HasPrefix(text, hybridPublicPrefix):
		key, err = age.ParseHybridRecipient(text)
	case strings.HasPrefix(text, publicPrefix):
		//lint:ignore SA1019 age-keygen before 1.4 creates such keys by default, and age before 1.3 reads no other kind
		key, err = age.ParseX25519Recipient(text)
	default:
		return nil, fmt.Errorf("%.20q: must be a public key that starts with age1, not a path or an SSH key; "+
			"create one with age-keygen", text)
	}
	if err != nil {
		return nil, fmt.Errorf("%.70q: is incomplete, mistyped or for an age plugin; copy one key that age-keygen -y KEYFILE prints", text)
	}
	return key, nil
}

// Empty reports whether there are no keys.
func (r Recipients) Empty() bool { return len(r.keys) == 0 }

// Fingerprint identifies the set of keys by 8 hexadecimal digits, whatever their order. It is "" if there are none.
func (r Recipients) Fingerprint() string { return r.fingerprint }

// KeyLines returns the lines of a key file, without comments and surrounding space.
func KeyLines(text []byte) (lines []string) {
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		line = textinput.Trim(line)
		if line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// Identity decrypts files.
type Identity struct{ key age.Identity }

// ParseIdentities parses a file of private keys, as age-keygen writes it. Its errors never show a part of the file.
func ParseIdentities(text []byte) (identities []Identity, _ error) {
	if isEncrypted(text) {
		return nil, errors.New("is itself encrypted; if it is a key with a passphrase, decrypt it first with age -d")
	}
	for i, line := range KeyLines(text) {
		if strings.HasPrefix(line, publicPrefix) {
			return nil, errors.New("holds a public key; give the file that age-keygen wrote, with a line that starts with " + secretPrefix)
		}
		keys, err := age.ParseIdentities(strings.NewReader(line))
		if err != nil {
			return nil, fmt.Errorf("key %d is mistyped or of another kind; "+
				"each line must be a # comment or a whole key that starts with %s",
				i+1, secretPrefix)
		}
		identities = append(identities, Identity{keys[0]})
	}
	if len(identities) == 0 {
		return nil, errors.New("holds no key; give the file that age-keygen wrote")
	}
	return identities, nil
}
