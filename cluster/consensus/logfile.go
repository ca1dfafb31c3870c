package consensus

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"loggia/internal/atomicfile"
)

// recentEntries is how many entries stay in memory. A snapshot cannot replace the end of the log: it may not be applied
// yet, and Raft compares it with the logs of other nodes.
const recentEntries = 2 * maxAppend

// logFile is log.db, with enough of it in memory to write the file again. Its entries still carry their checksums.
type logFile struct {
	path      string
	logger    *slog.Logger
	suspected chan struct{} // requests a scrub
	damaged   atomic.Bool   // bbolt has panicked on the file and it has not been rewritten since

	writing sync.Mutex   // serializes changes of the file
	mu      sync.RWMutex // a change of the fields below needs both locks
	db      *raftboltdb.BoltStore
	first   uint64 // 0 in an empty log, like last
	last    uint64
	recent  [recentEntries]*raft.Log // by index, modulo the length
	votes   map[string][]byte        // the content of the stable store
}

func openBolt(path string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{Timeout: lockTimeout}})
}

func openLogFile(path string, logger *slog.Logger) (*logFile, error) {
	if err := verifyDatabase(path); err != nil {
		return nil, err
	}
	db, err := openBolt(path)
	if err != nil {
		return nil, fmt.Errorf("open Raft log (is another process using it?): %w", err)
	}
	f := &logFile{path: path, logger: logger, db: db, suspected: make(chan struct{}, 1), votes: map[string][]byte{}}
	err = guarded(func() (err error) {
		if f.first, err = db.FirstIndex(); err == nil {
			f.last, err = db.LastIndex()
		}
		return err
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s is damaged (%w): %w", path, err, ErrState), db.Close())
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		if value, err := db.Get([]byte(key)); err == nil {
			f.votes[key] = value
		}
	}
	for i := f.last; i > 0 && f.last-i < recentEntries; i-- {
		f.recent[i%recentEntries], _ = readEntry(db, i) // verifyLog reports damage
	}
	return f, nil
}

var errPage = errors.New("invalid page")

// guarded turns the panics and memory faults with which bbolt meets a damaged page into errPage.
func guarded(use func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", errPage, p)
		}
	}()
	return use()
}

// readEntry verifies an entry that must exist. It returns ErrGap or ErrDamaged.
func readEntry(db raft.LogStore, index uint64) (*raft.Log, error) {
	var entry raft.Log
	switch err := guarded(func() error { return db.GetLog(index, &entry) }); {
	case errors.Is(err, raft.ErrLogNotFound):
		return nil, fmt.Errorf("%w: index %d is missing", ErrGap, index)
	case err != nil:
		return nil, fmt.Errorf("%w: index %d: %w", ErrDamaged, index, err)
	}
	if err := unwrap(index, new(entry)); err != nil {
		return nil, err
	}
	return &entry, nil
}

// read returns a log entry. If the copy in the file is unreadable, damage says why, and entry is the copy in memory, or
// nil if there is none. For an index outside the log, both results are nil.
func (f *logFile) read(index uint64) (entry *raft.Log, damage error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if index < max(f.first, 1) || index > f.last {
		return nil, nil
	}
	entry, damage = readEntry(f.db, index)
	f.note(damage)
	if kept := f.recent[index%recentEntries]; damage != nil && kept != nil && kept.Index == index {
		entry = kept
	}
	return entry, damage
}

// note records whether an access has met a damaged page, and returns its error.
func (f *logFile) note(err error) error {
	if errors.Is(err, errPage) {
		f.damaged.Store(true)
	}
	return err
}

func (f *logFile) suspect() {
	select {
	case f.suspected <- struct{}{}:
	default:
	}
}

func (f *logFile) bounds() (first, last uint64) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.first, f.last
}

// FirstIndex implements raft.LogStore, as do the next five methods.
func (f *logFile) FirstIndex() (uint64, error) { first, _ := f.bounds(); return first, nil }
func (f *logFile) LastIndex() (uint64, error)  { _, last := f.bounds(); return last, nil }
func (f *logFile) StoreLog(l *raft.Log) error  { return f.StoreLogs([]*raft.Log{l}) }

func (f *logFile) GetLog(index uint64, l *raft.Log) error {
	entry, damage := f.read(index)
	if damage != nil {
		f.suspect()
	}
	if entry == nil {
		return cmp.Or(damage, raft.ErrLogNotFound)
	}
	*l = *entry
	return nil
}

func (f *logFile) StoreLogs(logs []*raft.Log) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if err := f.change(func() error { return f.db.StoreLogs(logs) }); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range logs {
		f.first = cmp.Or(f.first, l.Index)
		f.last = max(f.last, l.Index)
		f.recent[l.Index%recentEntries] = l
	}
	return nil
}

// DeleteRange deletes a prefix or a suffix. The bounds move first, so that no reader takes a deleted entry for a gap.
func (f *logFile) DeleteRange(from, to uint64) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.mu.Lock()
	if from <= f.first {
		f.first = max(f.first, to+1)
	} else {
		f.last = min(f.last, from-1)
	}
	if f.first > f.last {
		f.first, f.last = 0, 0
	}
	f.mu.Unlock()
	return f.change(func() error { return f.db.DeleteRange(from, to) })
}

// Set implements raft.StableStore, as do the next three methods.
func (f *logFile) Set(key, value []byte) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if err := f.change(func() error { return f.db.Set(key, value) }); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.votes[string(key)] = value
	return nil
}

func (f *logFile) Get(key []byte) ([]byte, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if value, ok := f.votes[string(key)]; ok {
		return value, nil
	}
	return nil, raftboltdb.ErrKeyNotFound
}

func (f *logFile) SetUint64(key []byte, value uint64) error {
	return f.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

func (f *logFile) GetUint64(key []byte) (uint64, error) {
	value, err := f.Get(key)
	if len(value) != 8 {
		return 0, cmp.Or(err, fmt.Errorf("%s is damaged (%s has %d bytes): %w", f.path, key, len(value), ErrState))
	}
	return binary.BigEndian.Uint64(value), nil
}

// change runs a write transaction. If the transaction meets a damaged page, change rewrites the file and runs the
// transaction once more. An I/O error is never retried (C1).
func (f *logFile) change(transaction func() error) error {
	err := f.note(guarded(transaction))
	if errors.Is(err, errPage) && f.rewriteLocked(0) == nil {
		f.logger.Warn(repairedMessage, "damage", fmt.Errorf("%s is damaged (%w)", f.path, err))
		return guarded(transaction)
	}
	return err
}

// scrub verifies the votes and the entries in the file, newest entry first. lost is the index of the newest damaged
// entry that has no copy in memory, or 0 if there is none.
func (f *logFile) scrub() (lost uint64, damage error) {
	f.writing.Lock()
	_, damage = os.Stat(f.path)
	for key, want := range f.votes {
		damage = cmp.Or(damage, f.note(guarded(func() error {
			if got, _ := f.db.Get([]byte(key)); !bytes.Equal(got, want) {
				return fmt.Errorf("%s has changed", key)
			}
			return nil
		})))
	}
	f.writing.Unlock()
	for first, i := f.bounds(); i >= max(first, 1) && lost == 0; i-- {
		if entry, err := f.read(i); err != nil {
			damage = err
			if entry == nil {
				lost = i
			}
		}
	}
	if damage != nil {
		damage = fmt.Errorf("%s is damaged (%w)", f.path, damage)
	}
	return lost, damage
}

// rewrite replaces the file by one with the entries after an index. A verified snapshot must cover the others.
func (f *logFile) rewrite(after uint64) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.rewriteLocked(after)
}

func (f *logFile) rewriteLocked(after uint64) error {
	path := f.path + ".new"
	first := max(f.first, after+1)
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	db, err := openBolt(path)
	if err != nil {
		return err
	}
	if err = f.copyTo(db, first); err == nil {
		err = os.Rename(path, f.path)
	}
	if err != nil {
		return errors.Join(err, db.Close(), os.Remove(path))
	}
	f.mu.Lock()
	_ = f.db.Close() // its file is gone
	f.db = db
	f.damaged.Store(false)
	f.first = first
	if first > f.last {
		f.first, f.last = 0, 0
	}
	f.mu.Unlock()
	if err := atomicfile.SyncDirStrict(filepath.Dir(path)); err != nil {
		return errors.Join(err, db.Close()) // the next write must fail, because a crash could bring the old file back
	}
	return nil
}

// copyTo writes the votes and the entries from first on, and reads the entries back.
func (f *logFile) copyTo(db *raftboltdb.BoltStore, first uint64) (err error) {
	for key, value := range f.votes {
		err = cmp.Or(err, db.Set([]byte(key), value))
	}
	var batch []*raft.Log
	for i := first; i <= f.last && err == nil; i++ {
		entry, damage := f.read(i)
		if entry == nil {
			return damage
		}
		batch = append(batch, entry)
		if len(batch) == recentEntries || i == f.last {
			batch, err = nil, db.StoreLogs(batch)
		}
	}
	for i := first; i <= f.last && err == nil; i++ {
		_, err = readEntry(db, i)
	}
	return err
}

func (f *logFile) close() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.db.Close()
}
