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

// Write replaces the file at path by data with the given mode (whatever the umask says). When it
// returns nil the file and its name are on disk; when it fails the old file is as it was, and no
// temporary file stays. The folder must exist. Concurrent writers of one path do not mix.
func Write(path string, data []byte, mode fs.FileMode) error {
	return WriteFunc(path, mode, content(data))
}

// WriteCache is Write for what can be had anew: it does not wait for the disk, so a power cut may leave the old content, the new or a damaged file. A reader has to notice that.
func WriteCache(path string, data []byte, mode fs.FileMode) error {
	return replace(path, mode, content(data), (*os.File).Close)
}

func content(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// WriteFunc is Write for content that write produces piece by piece. An error of write is
// returned as it is, wrapped.
func WriteFunc(path string, mode fs.FileMode, write func(io.Writer) error) error {
	if err := replace(path, mode, write, syncAndClose); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// replace gives a new file the name path once end has closed it without an error.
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

// SyncDir makes the names in a folder durable.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil // it cannot flush a directory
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
