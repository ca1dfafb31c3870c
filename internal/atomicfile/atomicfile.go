// Package atomicfile replaces files so that a crash leaves the old content or the new.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"loggia/internal/hostfs"
)

// Write atomically replaces the file at path with data. The mode is set exactly, ignoring the umask. On success, the
// file and its directory entry are durable. On failure, the old file is unchanged and no temporary file remains. The
// directory must exist. Concurrent writes to one path are never interleaved.
func Write(path string, data []byte, mode fs.FileMode) error {
	return WriteFunc(path, mode, content(data))
}

// WriteCache is like WriteFunc, but does not sync. A power failure may leave a corrupt file, so use it only for data
// that readers verify and can recreate.
func WriteCache(path string, mode fs.FileMode, write func(io.Writer) error) error {
	return replace(path, mode, write, (*os.File).Close)
}

func content(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// WriteFunc is like Write, with content produced by write. An error from write is wrapped and returned.
func WriteFunc(path string, mode fs.FileMode, write func(io.Writer) error) error {
	if err := replace(path, mode, write, syncAndClose); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// replace writes a temporary file, closes it with end, and renames it to path if both succeed.
func replace(path string, mode fs.FileMode, write func(io.Writer) error, end func(*os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".tmp-*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	err = errors.Join(fill(f, mode, write), end(f))
	if err == nil {
		err = hostfs.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, errors.Join(err, ignoreAbsent(os.Remove(f.Name()))))
	}
	return nil
}

func fill(f *os.File, mode fs.FileMode, write func(io.Writer) error) error {
	if err := write(f); err != nil {
		return err
	}
	return f.Chmod(mode)
}

func syncAndClose(f *os.File) error { return errors.Join(f.Sync(), f.Close()) }

// SyncDir makes a directory's entries durable.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil // Windows cannot sync a directory
	}
	f, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	return nil
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
