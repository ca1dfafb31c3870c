package consensus

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"loggia/internal/atomicfile"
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
	copied    copyMark

	log    *logFile // below checked; nil in memory, like files
	files  *snapshotFiles
	damage atomic.Pointer[error] // the result of the last scrub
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

// GetLog implements raft.LogStore. An unreadable entry stops the node only if Raft has yet to apply it. Otherwise Raft
// retries, and sends a snapshot once a scrub has dropped the entry.
func (s *stores) GetLog(index uint64, l *raft.Log) error {
	err := s.checked.GetLog(index, l)
	if r := s.raft.Load(); r != nil && index > r.AppliedIndex() && (errors.Is(err, ErrDamaged) || errors.Is(err, ErrGap)) {
		return s.stop(fmt.Errorf("%w: %w", err, ErrState))
	}
	return err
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
	if err := s.writeUnsynced("record the appended index", note); err != nil {
		return err
	}
	return s.checked.StoreLogs(logs)
}

// snapshotsKept is the number of snapshots retained: the newest, and one for manual recovery.
const snapshotsKept = 2

// lockTimeout limits the wait for another process to release the log file.
const lockTimeout = 5 * time.Second

// openStores opens and verifies the stores in o.Dir, or creates them in memory if o.Dir is empty.
func openStores(o Options) (*stores, error) {
	s, err := openUnverified(o)
	if err != nil || o.Dir == "" {
		return s, err
	}
	snapshot, err := s.files.load()
	if err == nil {
		err = s.verifyLog(snapshot)
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func openUnverified(o Options) (*stores, error) {
	c := &checked{fatal: o.OnFatal, hang: writeTimeout}
	if o.Dir == "" {
		m := raft.NewInmemStore()
		c.logs = m
		c.stable = m
		return &stores{checked: c, snapshots: raft.NewInmemSnapshotStore(), close: func() error { return nil }}, nil
	}

	if err := mkdirPrivate(o.Dir); err != nil {
		return nil, fmt.Errorf("create the Raft directory: %w", err)
	}
	log, err := openLogFile(filepath.Join(o.Dir, "log.db"), o.Logger)
	if err != nil {
		return nil, err
	}
	c.logs = log
	c.stable = log

	files, err := raft.NewFileSnapshotStoreWithLogger(o.Dir, math.MaxInt, logbridge.HC(o.Logger))
	if err != nil {
		return nil, errors.Join(err, log.close())
	}
	applied, err := openAppliedFile(filepath.Join(o.Dir, appliedFileName))
	if err != nil {
		return nil, errors.Join(err, log.close())
	}

	closeAll := sync.OnceValue(func() error { return errors.Join(applied.close(), log.close()) })
	s := &stores{checked: c, log: log, applied: applied, close: closeAll, dir: o.Dir}
	s.files = &snapshotFiles{files: files, stores: s, machine: o.Machine}
	s.snapshots = s.files
	return s, nil
}

// mkdirPrivate creates a directory that only its owner can access. Raft writes world-readable snapshots into it.
// It refuses a file system without modes or without the sync of a directory (C1).
func mkdirPrivate(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o700); err != nil { // it may have existed already
		return fmt.Errorf("%w; the node's user must own the Raft directory, on a local file system", err)
	}
	return atomicfile.SyncDirStrict(dir)
}

// ErrState is returned by Open if the log and snapshots do not form a complete state.
var ErrState = errors.New("this node's Raft log and snapshots are unusable: keep a copy of the data directory, remove the node " +
	"with `loggia members remove`, then join it again with an empty one. If it is the only voter, " +
	"run `loggia operator recover` to continue from what is left, or `loggia operator restore` if that fails")

// verifyLog checks that the log is intact and continues the verified snapshot at an index. Raft panics on a missing or
// damaged entry. This function returns errors with recovery instructions instead.
func (s *stores) verifyLog(snapshot uint64) error {
	first, last := s.log.bounds()
	lost, damage := s.log.scrub()
	switch {
	case damage != nil && (lost > snapshot || lost == last): // without the last entry, the log's length is in doubt
		return fmt.Errorf("%w: %w", damage, ErrState)
	case last == 0:
		return nil
	case last < snapshot:
		// The process crashed after installing a snapshot from the leader, before it dropped the old log. Drop it, or
		// the next entry would leave a gap.
		return s.checked.DeleteRange(first, last)
	case first > snapshot+1:
		return fmt.Errorf("%w: %w: it begins at %d and the newest snapshot ends at %d", ErrState, ErrGap, first, snapshot)
	case damage != nil:
		s.log.logger.Warn("dropping damaged Raft entries that the snapshot covers; check this node's disk", "damage", damage)
		return s.log.rewrite(lost)
	}
	return nil
}
