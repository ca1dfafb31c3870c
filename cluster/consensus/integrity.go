package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// verifyDatabase checks the structure of the log's file, if there is one. bbolt trusts its pages: it panics or
// faults on a damaged one, and overwrites live data if its list of free pages is wrong.
func verifyDatabase(path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	err = inspect(path, false, func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return fmt.Errorf("truncated to %d of %d bytes", info.Size(), tx.Size())
		}
		return nil
	})
	if err == nil {
		err = inspect(path, true, verifyPages)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, bolterrors.ErrTimeout), errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("open Raft log (is another process using it?): %w", err)
	}
	return fmt.Errorf("%s is damaged (%w): %w", path, err, ErrState)
}

// inspect runs check on the file without changing it, and turns panics and memory faults into errors.
func inspect(path string, loadFreelist bool, check func(*bbolt.Tx) error) error {
	return guarded(func() error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, PreLoadFreelist: loadFreelist, Timeout: lockTimeout})
		if err != nil {
			return err
		}
		defer db.Close()
		return db.View(check)
	})
}

// verifyPages ends with bbolt's own check. That runs in another goroutine, where a fault is fatal, and believes any
// page length, so lengths are checked and all data is read here first.
func verifyPages(tx *bbolt.Tx) error {
	pages := int(tx.Size()) / tx.DB().Info().PageSize
	for id := 2; id < pages; id++ { // 0 and 1 are the meta pages
		page, err := tx.Page(id)
		if err != nil {
			return err
		}
		if page.Type == "free" {
			continue
		}
		id += page.OverflowCount
		if id >= pages {
			return fmt.Errorf("page %d extends beyond the end", page.ID)
		}
	}

	err := tx.ForEach(func(_ []byte, bucket *bbolt.Bucket) error {
		return bucket.ForEach(func(key, value []byte) error {
			if crc32.Checksum(bucket.Get(key), table) != crc32.Checksum(value, table) { // Get reads the branch keys
				return errors.New("a lookup does not find a stored value")
			}
			return nil
		})
	})
	if err != nil {
		return err
	}

	for problem := range tx.Check(bbolt.WithKVStringer(lengthsOnly{})) {
		err = cmp.Or(err, problem)
	}
	return err
}

// lengthsOnly describes keys and values without reading them, since their lengths may be damaged.
type lengthsOnly struct{}

func (lengthsOnly) KeyToString(key []byte) string     { return fmt.Sprintf("(%d bytes)", len(key)) }
func (lengthsOnly) ValueToString(value []byte) string { return fmt.Sprintf("(%d bytes)", len(value)) }

// checkNothingLost compares the log with the applied index, which is recorded in another file after the entry is
// durable. No crash can leave the log behind it. A damaged meta page can: bbolt then silently falls back to the
// previous transaction.
func (s *stores) checkNothingLost() error {
	applied, recorded, err := s.applied.load()
	if err != nil || !recorded || applied.Index == 0 {
		return err
	}
	lost := func(what string) error {
		return fmt.Errorf("this node had applied entry %d of term %d, but log.db has lost %s: %w",
			applied.Index, applied.Term, what, ErrState)
	}
	if term, err := s.GetUint64([]byte("CurrentTerm")); err != nil || term < applied.Term {
		return lost("that term")
	}
	snapshots, err := s.snapshots.List()
	if err != nil || len(snapshots) > 0 && applied.Index <= snapshots[0].Index {
		return err
	}
	var entry raft.Log
	err = s.GetLog(applied.Index, &entry)
	if errors.Is(err, raft.ErrLogNotFound) || err == nil && entry.Term != applied.Term {
		return lost("it")
	}
	return err
}
