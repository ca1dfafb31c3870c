package filesystem

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"loggia/internal/atomicfile"
)

// dirs tracks which directories are known to be durable. Without it, a writer could find a directory that another
// writer has just created, and return before that directory is synced.
type dirs struct {
	root string
	mode os.FileMode

	mu    sync.Mutex
	known map[string]struct{} // a cache of at most maxKnownDirs entries; a miss costs an fsync
}

const maxKnownDirs = 4096

func newDirs(root string, mode os.FileMode) *dirs {
	return &dirs{root: root, mode: mode, known: map[string]struct{}{}}
}

// ensure durably creates dir and its parents below the root. It never creates the root, because a missing root means
// that the disk is not mounted.
func (d *dirs) ensure(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ensureLocked(dir)
}

func (d *dirs) ensureLocked(dir string) error {
	if dir == d.root {
		return nil
	}
	if _, ok := d.known[dir]; ok {
		return nil
	}
	parent := filepath.Dir(dir)
	if err := d.ensureLocked(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, d.mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := atomicfile.SyncDir(parent); err != nil {
		return err
	}
	if len(d.known) >= maxKnownDirs {
		clear(d.known)
	}
	d.known[dir] = struct{}{}
	return nil
}

// forget removes dir and its parents from the cache, because one of them may have been deleted.
func (d *dirs) forget(dir string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for ; len(dir) > len(d.root); dir = filepath.Dir(dir) {
		delete(d.known, dir)
	}
}

// prune removes dir and its parents below the root if they are empty. Failures are harmless.
func (d *dirs) prune(dir string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for ; len(dir) > len(d.root); dir = filepath.Dir(dir) {
		if os.Remove(dir) != nil {
			return
		}
		delete(d.known, dir)
	}
}

// makeDir creates one directory and syncs its parent.
func makeDir(dir string, mode os.FileMode) error {
	if err := os.Mkdir(dir, mode); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return nil
		}
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}
