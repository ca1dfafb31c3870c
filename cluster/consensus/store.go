package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"loggia/internal/logbridge"
)

// stores holds Raft's persistent state.
type stores struct {
	*checked
	snapshots raft.SnapshotStore
	applied   *appliedFile
	close     func() error

	dir       string                    // empty: in memory
	raft      atomic.Pointer[raft.Raft] // nil until it has started
	resumedAt atomic.Uint64             // last index applied at startup, which Raft does not know
	fenceOnce sync.Once
}

// raftStatus is what the transport needs to know about Raft. The transport is created first, so it cannot hold the
// *raft.Raft itself. stores implements it.
type raftStatus interface {
	// servers returns the latest configuration, or nil until Raft has started.
	servers() []raft.Server
	// follows reports whether this node is a follower in the term.
	follows(term uint64) bool
}

func (s *stores) servers() []raft.Server {
	if r := s.raft.Load(); r != nil {
		return r.GetConfiguration().Configuration().Servers
	}
	return nil
}

func (s *stores) follows(term uint64) bool {
	r := s.raft.Load()
	return r != nil && r.State() == raft.Follower && r.CurrentTerm() == term
}

// StoreLog implements raft.LogStore.
func (s *stores) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (s *stores) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	last := logs[len(logs)-1]
	note := func() error { return s.applied.noteAppended(Position{last.Index, last.Term}) }
	if err := s.write("record the appended index", note); err != nil {
		return err
	}
	return s.checked.StoreLogs(logs)
}

// snapshotsKept is the number of snapshots retained: the newest, and one for manual recovery.
const snapshotsKept = 2

// lockTimeout limits the wait for another process to release the log file.
const lockTimeout = 5 * time.Second

// openStores opens the stores in o.Dir, or in memory if o.Dir is empty.
func openStores(o Options) (*stores, error) {
	c := &checked{fatal: o.OnFatal, hang: writeTimeout}
	if o.Dir == "" {
		m := raft.NewInmemStore()
		c.logs, c.stable = m, m
		return &stores{checked: c, snapshots: raft.NewInmemSnapshotStore(), close: func() error { return nil }}, nil
	}
	if err := mkdirPrivate(o.Dir); err != nil {
		return nil, fmt.Errorf("create the Raft directory: %w", err)
	}
	path := filepath.Join(o.Dir, "log.db")
	if err := verifyDatabase(path); err != nil {
		return nil, err
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{Timeout: lockTimeout}})
	if err != nil {
		return nil, fmt.Errorf("open Raft log (is another process using it?): %w", err)
	}
	c.logs, c.stable = bolt, bolt
	snaps, err := raft.NewFileSnapshotStoreWithLogger(o.Dir, snapshotsKept, logbridge.HC(o.Logger))
	if err == nil {
		err = verifyStores(c, snaps)
	}
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	applied, err := openAppliedFile(filepath.Join(o.Dir, appliedFileName))
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	closeAll := sync.OnceValue(func() error { return errors.Join(applied.close(), bolt.Close()) })
	return &stores{checked: c, snapshots: snaps, applied: applied, close: closeAll, dir: o.Dir}, nil
}

// mkdirPrivate creates a directory that only its owner can access. Raft writes world-readable snapshots into it.
func mkdirPrivate(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return os.Chmod(dir, 0o700) // it may have existed already
}

// ErrState is returned by Open if the log and snapshots do not form a complete state.
var ErrState = errors.New("this node's Raft log and snapshots are unusable: remove the node " +
	"with `loggia members remove`, then join it again with an empty data directory. If it is the only voter, " +
	"run `loggia operator recover` to continue from what is left, or `loggia operator restore` if that fails")

// verifyStores checks that the log and snapshots are intact and consistent. Raft silently skips a damaged snapshot and
// panics on a missing or damaged entry. This function returns errors with recovery instructions instead.
func verifyStores(c *checked, s raft.SnapshotStore) error {
	snapshot, err := newest(s)
	if err != nil {
		return err
	}
	first, err := c.logs.FirstIndex()
	if err != nil {
		return fmt.Errorf("read first Raft index: %w", err)
	}
	last, err := c.logs.LastIndex()
	if err != nil {
		return fmt.Errorf("read last Raft index: %w", err)
	}
	switch {
	case last == 0:
		return nil
	case last < snapshot:
		// The process crashed after installing a snapshot from the leader, before it dropped the old log. Drop it, or
		// the next entry would leave a gap.
		return c.DeleteRange(first, last)
	case first > snapshot+1:
		return fmt.Errorf("%w: %w: it begins at %d and the newest snapshot ends at %d", ErrState, ErrGap, first, snapshot)
	}
	var l raft.Log
	for i := first; i <= last; i++ {
		l = raft.Log{}
		err := c.logs.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			err = fmt.Errorf("%w: index %d is missing", ErrGap, i)
		}
		if err == nil {
			err = unwrap(i, &l)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrState, err)
		}
	}
	return nil
}

// newest verifies the checksum of the newest snapshot and returns its index, or 0 if there is none.
func newest(s raft.SnapshotStore) (uint64, error) {
	list, err := s.List()
	if err != nil || len(list) == 0 {
		return 0, err
	}
	_, r, err := s.Open(list[0].ID) // reads it all and compares the checksum
	if err != nil {
		return 0, fmt.Errorf("%w: newest snapshot %s: %w", ErrState, list[0].ID, err)
	}
	return list[0].Index, r.Close()
}
