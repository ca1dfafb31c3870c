// Package hostfs has the file operations that differ between operating systems and between file systems.
package hostfs

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// Space describes a file system.
type Space struct {
	Total, Free int64 // bytes; Free is what an unprivileged user may write
	OutOfInodes bool
}

// Identity tells a file from another one with the same name, size and modification time.
type Identity struct {
	Device, Inode uint64
	Changed       time.Time // of the content or the attributes, in UTC; zero if the file system does not record it
	Links         uint64    // the number of names that the file has
}

// CreateUnlinked creates a temporary file that disappears when it is closed or the process ends. An empty dir means
// the temporary directory. Use it instead of os.CreateTemp and os.Remove, which fails for an open file on Windows.
func CreateUnlinked(dir, prefix string) (*os.File, error) {
	path := filepath.Join(cmp.Or(dir, os.TempDir()), prefix+rand.Text())
	f, err := OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil && filepath.Dir(path) == filepath.Clean(os.TempDir()) {
		return nil, TempDirError(err)
	}
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// TempDirError adds advice to an error from creating something in the temporary directory.
func TempDirError(err error) error {
	return fmt.Errorf("%w; set %s to a writable directory", err, TempDirVariable)
}
