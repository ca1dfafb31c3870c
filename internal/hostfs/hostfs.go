// Package hostfs has the file operations that differ between Unix and Windows.
package hostfs

import (
	"cmp"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
)

// Space describes a file system.
type Space struct {
	Total, Free int64 // bytes; Free is what an unprivileged user may write
	OutOfInodes bool
}

// CreateUnlinked creates a file that disappears when it is closed. An empty dir means the temporary directory.
func CreateUnlinked(dir, prefix string) (*os.File, error) {
	path := filepath.Join(cmp.Or(dir, os.TempDir()), prefix+rand.Text())
	f, err := OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
