package filesystem

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"loggia/internal/filelock"
)

// lockAndSweep takes a shared lock on the temporary directory and deletes leftover files. If another process holds the
// lock, it deletes only those older than leftoverAge.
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
