package keyring

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"loggia/gallery"
	"loggia/node/config"
)

// provider wraps with Vault if that is configured, and with the key file otherwise. It unwraps with whichever made
// the ciphertext, so that a region can move from the file to Vault by a rotation.
type provider struct {
	file        keyFile
	defaultFile bool
	vault       *transit
}

func newProvider(c config.Encryption, dataDir string) (p provider, err error) {
	p.file = keyFile(cmp.Or(c.KeyFile, filepath.Join(dataDir, "encryption.key")))
	p.defaultFile = c.KeyFile == ""
	if c.Vault.Address != "" {
		p.vault, err = newTransit(c.Vault)
	}
	return p, err
}

// CheckFiles verifies the files that the configuration names. It opens no connection.
func CheckFiles(c config.Encryption, dataDir string) error {
	p, err := newProvider(c, dataDir)
	if err != nil {
		return err
	}
	if _, err := p.file.read(); err != nil && (!p.defaultFile || !errors.Is(err, fs.ErrNotExist)) {
		return fmt.Errorf("encryption.key_file: %w", err)
	}
	if p.vault != nil {
		err = p.vault.loadToken()
	}
	return err
}

// wrap encrypts a data key with the newest version of the named key.
func (p provider) wrap(ctx context.Context, domain gallery.Domain, name string, secret []byte) (string, error) {
	if p.vault != nil {
		return p.vault.wrap(ctx, domain, name, secret)
	}
	return p.file.wrap(domain, name, secret)
}

func (p provider) unwrap(ctx context.Context, domain gallery.Domain, w gallery.WrappedKey) ([]byte, error) {
	switch {
	case strings.HasPrefix(w.Ciphertext, filePrefix):
		return p.file.unwrap(domain, w)
	case p.vault == nil:
		return nil, errors.New("the data key was wrapped by Vault, but encryption.vault is not configured")
	}
	return p.vault.unwrap(ctx, domain, w)
}
