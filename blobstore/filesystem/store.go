// Package filesystem keeps objects as files under one directory.
package filesystem

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"loggia/blobstore"
	"loggia/internal/failure"
	"loggia/internal/filelock"
	"loggia/internal/hostfs"
)

// Options configures a Store.
type Options struct {
	// Mode is the mode of new files; 0 means 0600. Directories also get the execute bit for each read bit.
	Mode os.FileMode
	// Existing makes Open return ErrNoStore, and create nothing, if the directory holds no store.
	Existing bool
}

// Both errors wrap blobstore.ErrUnavailable.
var (
	// ErrNoStore means that a directory is missing or holds no store, like a mount point without its file system.
	ErrNoStore = fmt.Errorf("%w: the directory holds no store", blobstore.ErrUnavailable)
	// ErrReplaced means that the directory is not the one that was opened, for example because it was mounted again.
	// It may hold other data, so the caller must open it again and check that.
	ErrReplaced = fmt.Errorf("%w: the directory was replaced or mounted again", blobstore.ErrUnavailable)
)

// Store is a blobstore.Store and a blobstore.Copier over a directory:
//
//	objects/<key>   the objects, one file each
//	.tmp/           files being written; writers hold a shared lock on it
//
// Other files are ignored. Several processes may use one directory.
type Store struct {
	objects string // absolute
	tmp     string // absolute, in the same file system
	mode    os.FileMode
	dirMode os.FileMode
	root    os.FileInfo // the objects directory at the time of Open
	pin     *os.File    // the objects directory, held open because a FUSE mount may change the inode number of an unused one
	lock    *os.File    // shared lock on .tmp, which marks this process as a writer
	dirs    *dirs
}

// leftoverAge is the age at which a temporary file is deleted even though other processes use the store. Writing an
// object takes seconds, so a day is safe.
const leftoverAge = 24 * time.Hour

// Open creates the directory if necessary, and deletes temporary files left by crashed writers.
func Open(dir string, o Options) (*Store, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	if o.Mode == 0 {
		o.Mode = 0o600
	}
	s := &Store{
		objects: filepath.Join(dir, "objects"),
		tmp:     filepath.Join(dir, ".tmp"),
		mode:    o.Mode,
		dirMode: o.Mode | o.Mode>>2&0o111, // add x for each r
	}
	s.dirs = newDirs(s.objects, s.dirMode)
	if err := s.open(dir, o.Existing); err != nil {
		return nil, fmt.Errorf("open store %s: %w", dir, err)
	}
	return s, nil
}

func (s *Store) open(dir string, existing bool) (err error) {
	if !existing {
		if err := makeDir(dir, s.dirMode); err != nil {
			return wrap(err, writing)
		}
		if err := makeDir(s.objects, s.dirMode); err != nil {
			return wrap(err, writing)
		}
	}
	s.pin, err = os.Open(s.objects)
	if errors.Is(err, fs.ErrNotExist) {
		return ErrNoStore
	}
	if err != nil {
		return wrap(err, writing)
	}
	s.root, err = s.pin.Stat()
	if err == nil {
		err = makeDir(s.tmp, s.dirMode)
	}
	if err == nil {
		s.lock, err = lockAndSweep(s.tmp)
	}
	if err != nil {
		return errors.Join(wrap(err, writing), s.pin.Close())
	}
	return nil
}

// Close releases the store's lock, and lets its file system be unmounted. The store still works afterwards, but other
// processes may delete its temporary files.
func (s *Store) Close() error { return errors.Join(s.lock.Close(), s.pin.Close()) }

// path returns the file of key. CheckKey guarantees that keys have only safe characters and no "..".
func (s *Store) path(key string) string {
	return filepath.Join(s.objects, filepath.FromSlash(key))
}

// Check returns ErrReplaced if the directory was replaced since Open, and another ErrUnavailable if it is gone.
func (s *Store) Check() error { return s.mounted() }

// mounted implements Check. The operations call it too, because a store whose directory is gone or replaced must
// neither appear empty nor accept writes.
func (s *Store) mounted() error {
	now, err := os.Stat(s.objects)
	if err != nil {
		return failure.Wrap(blobstore.ErrUnavailable, err)
	}
	if !os.SameFile(now, s.root) {
		return failure.New(ErrReplaced, s.objects)
	}
	return nil
}

// missing returns the error for a missing file: ErrNotFound, or ErrUnavailable if the store is not mounted.
func (s *Store) missing() error {
	if err := s.mounted(); err != nil {
		return err
	}
	return blobstore.ErrNotFound
}

// Capacity implements blobstore.Store. Free is what this user may still write.
func (s *Store) Capacity(ctx context.Context) (blobstore.Capacity, error) {
	if err := ctx.Err(); err != nil {
		return blobstore.Capacity{}, fmt.Errorf("capacity: %w", err)
	}
	if err := s.mounted(); err != nil {
		return blobstore.Capacity{}, fmt.Errorf("capacity: %w", err)
	}
	space, err := hostfs.SpaceOf(s.objects)
	if errors.Is(err, errors.ErrUnsupported) {
		return blobstore.Capacity{}, nil
	}
	if err != nil {
		return blobstore.Capacity{}, failure.Wrap(blobstore.ErrUnavailable, fmt.Errorf("capacity of %s: %w", s.objects, err))
	}
	c := blobstore.Capacity{Known: true, Total: space.Total, Free: space.Free}
	if space.OutOfInodes {
		c.Free = 0 // out of inodes
	}
	return c, nil
}

// lockAndSweep takes a shared lock on the temporary directory and deletes leftover files. If another process holds the
// lock, or if the file system has no locks, it deletes only those older than leftoverAge.
func lockAndSweep(tmp string) (*os.File, error) {
	lock, err := os.Open(tmp)
	if err != nil {
		return nil, err
	}
	before := time.Now().Add(-leftoverAge)
	if alone, _ := filelock.TryLock(lock); alone {
		before = time.Now().Add(leftoverAge) // no other writer, so delete files of any age
	}
	err = sweep(tmp, before)
	if err == nil {
		err = lockShared(lock)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

func sweep(tmp string, before time.Time) error {
	entries, err := os.ReadDir(tmp)
	if err != nil {
		return err
	}
	for _, e := range entries {
		st, err := e.Info()
		if err != nil || !st.Mode().IsRegular() || st.ModTime().After(before) {
			continue
		}
		_ = os.Remove(filepath.Join(tmp, e.Name())) // a file system that has become read-only must still open
	}
	return nil
}
