package keyring

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/failure"
	"loggia/internal/textinput"
	"loggia/transfer/frame"
)

const filePrefix = "file:"

var errKeyFile = errors.New("the key file cannot be read")

// keyFile is the path of a file with one base64 key per line. The last key wraps; all of them unwrap.
type keyFile string

func (f keyFile) createIfMissing() (created bool, err error) {
	if _, err := os.Lstat(string(f)); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	err = atomicfile.Write(string(f), []byte(base64.StdEncoding.EncodeToString(newSecret())+"\n"), 0o600)
	return err == nil, err
}

func (f keyFile) read() ([][]byte, error) {
	text, err := textinput.ReadFile(string(f))
	if err != nil {
		return nil, fmt.Errorf("%w; install the region's key file on every node of the region", failure.Wrap(errKeyFile, err))
	}
	keys, err := parseKeys(string(text))
	if err != nil {
		return nil, failure.Wrap(errKeyFile, fmt.Errorf("%s: %w", f, err))
	}
	return keys, nil
}

func parseKeys(text string) (keys [][]byte, err error) {
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(key) != frame.KeySize {
			return nil, fmt.Errorf(`line %d: must be 32 bytes in base64, as from "openssl rand -base64 32"`, i+1)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, errors.New(`holds no key; generate one with "openssl rand -base64 32"`)
	}
	return keys, nil
}

// ciphertextPrefix returns the prefix that marks a ciphertext as wrapped with this master key. unwrap uses it to find
// the right key in the file.
func ciphertextPrefix(master []byte) string {
	return filePrefix + fingerprint(master).String()[:16] + ":"
}

func wrappingCipher(master []byte, domain gallery.Domain, name string) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, master, nil, "loggia wrapping key 1/"+string(domain)+"/"+name, frame.KeySize)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (f keyFile) wrap(domain gallery.Domain, name string, secret []byte) (string, error) {
	keys, err := f.read()
	if err != nil {
		return "", err
	}
	master := keys[len(keys)-1]
	aead, err := wrappingCipher(master, domain, name)
	if err != nil {
		return "", err
	}
	return ciphertextPrefix(master) + base64.StdEncoding.EncodeToString(aead.Seal(nil, nil, secret, nil)), nil
}

func (f keyFile) unwrap(domain gallery.Domain, w gallery.WrappedKey) ([]byte, error) {
	keys, err := f.read()
	if err != nil {
		return nil, err
	}
	for _, master := range keys {
		encoded, ok := strings.CutPrefix(w.Ciphertext, ciphertextPrefix(master))
		if !ok {
			continue
		}
		sealed, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			return nil, err
		}
		aead, err := wrappingCipher(master, domain, w.KeyName)
		if err != nil {
			return nil, err
		}
		return aead.Open(nil, nil, sealed, nil)
	}
	cause := fmt.Errorf("the key file does not hold the key %s; restore it from a backup or another node of the region", w.KeyVersion())
	return nil, failure.New(cause, string(f))
}
