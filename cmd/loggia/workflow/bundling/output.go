package bundling

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"loggia/internal/atomicfile"
	"loggia/internal/clierr"
	"loggia/internal/hostfs"
)

// WriteFile creates or replaces a file, which appears only once it is complete. A named pipe or a tape is written in
// place. With private, only the owner can read the file; otherwise the umask applies.
func WriteFile(path string, private bool, write func(io.Writer) error) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
	case info.IsDir() || info.Mode().Type() == fs.ModeDevice: // the rest of a block device would spoil the bundle
		return clierr.Usagef("--output %q: must be a file or a pipe, not a directory or block device", path)
	case !info.Mode().IsRegular():
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	default:
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return err
		}
	}
	mode := fs.FileMode(0o666)
	if private {
		mode = 0o600
	}
	temporary := filepath.Join(filepath.Dir(path), ".loggia-bundle-"+rand.Text())
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return fmt.Errorf("create %s: %w", path, errors.Unwrap(err))
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = hostfs.Rename(temporary, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}
