package consensus

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// durableFSM is an fsm that returns to the state it had applied when the node restarts, without a leader.
// Raft does not know about that replay. It delivers the same entries again later, and they are skipped.
type durableFSM struct {
	*fsm
	stores    *stores
	replayed  uint64 // last index applied by replay
	delivered uint64 // last index delivered by Raft
	// mayHaveApplied is the newest command in the log after an incomplete replay. No earlier position is recorded,
	// or a crash while catching up would resume a state older than one that the node has served.
	mayHaveApplied Position
}

var _ raft.BatchingFSM = (*durableFSM)(nil)

// replay restores what the node had applied. If complete is false, the state may be older than that.
func (f *durableFSM) replay() (complete bool, err error) {
	if complete, err = f.replayRecorded(); complete || err != nil {
		return complete, err
	}
	if f.mayHaveApplied, err = f.newestCommand(); err != nil {
		return false, err
	}
	return false, f.stores.applied.discard()
}

// newestCommand returns the position of the last command in the log, which is zero if there is none.
func (f *durableFSM) newestCommand() (Position, error) {
	index, err := f.stores.LastIndex()
	for ; index > 0 && err == nil; index-- {
		var entry raft.Log
		if err = f.stores.GetLog(index, &entry); err == nil && entry.Type == raft.LogCommand {
			return Position{entry.Index, entry.Term}, nil
		}
	}
	if errors.Is(err, raft.ErrLogNotFound) {
		err = nil // the rest is in the snapshot
	}
	return Position{}, err
}

// replayRecorded restores the newest snapshot and applies the log up to the recorded position. If no valid position
// is recorded, it stops at the snapshot, and complete is false unless the log ends there too.
func (f *durableFSM) replayRecorded() (complete bool, err error) {
	snapshot, err := f.restoreNewest(f.stores.snapshots)
	if err != nil {
		return false, err
	}

	applied, recorded, err := f.stores.applied.load()
	if err != nil {
		return false, fmt.Errorf("read the applied index: %w", err)
	}

	if !recorded {
		if last, err := f.stores.LastIndex(); err != nil || last > snapshot.Index {
			return false, err
		}
		return true, f.stores.applied.store(Position{snapshot.Index, snapshot.Term})
	}
	if applied.Index <= snapshot.Index {
		return f.isCurrent(snapshot.Index)
	}

	for index := snapshot.Index + 1; index <= applied.Index; index++ {
		var entry raft.Log
		if err := f.stores.GetLog(index, &entry); err != nil {
			return false, fmt.Errorf("read entry %d: %w", index, err)
		}
		if entry.Type == raft.LogCommand && isFatal(f.Apply(&entry)) {
			return false, f.failed
		}
	}

	f.replayed = applied.Index
	f.stores.resumedAt.Store(applied.Index)
	return f.isCurrent(applied.Index)
}

// isCurrent reports whether the replayed state is the newest that the node has applied. It may not be if the log has a
// later command that the applied file does not know.
func (f *durableFSM) isCurrent(restored uint64) (bool, error) {
	newest, err := f.newestCommand()
	if err != nil || newest.Index <= restored {
		return err == nil, err
	}
	return f.stores.applied.covers(newest)
}

// ApplyBatch implements raft.BatchingFSM. The position is durable before the entries become visible,
// so no crash undoes what a client has seen.
func (f *durableFSM) ApplyBatch(entries []*raft.Log) []any {
	last := entries[len(entries)-1]
	f.delivered = last.Index
	// A later term at a lower index means that the command was overwritten, so it had never been applied.
	caughtUp := last.Index >= f.mayHaveApplied.Index || last.Term > f.mayHaveApplied.Term
	if f.failed == nil && last.Index > f.replayed && caughtUp {
		f.failed = f.stores.write("record the applied index", func() error {
			return f.stores.applied.store(Position{last.Index, last.Term})
		})
	}
	results := make([]any, len(entries))
	for i, entry := range entries {
		if entry.Type == raft.LogCommand && entry.Index > f.replayed {
			results[i] = f.Apply(entry)
		}
	}
	return results
}

// Snapshot implements raft.FSM. Raft labels a snapshot with the last index it delivered, so none is taken while
// the state is ahead of that index.
func (f *durableFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.delivered < f.replayed {
		return nil, raft.ErrNothingNewToSnapshot
	}
	return f.fsm.Snapshot()
}

// Restore implements raft.FSM. The leader's snapshot replaces the replayed state.
func (f *durableFSM) Restore(r io.ReadCloser) error {
	if err := f.stores.markCopy(f.m); err != nil { // again, since entries were applied while the snapshot was stored
		return errors.Join(err, r.Close())
	}
	f.replayed = 0
	f.stores.resumedAt.Store(0)
	return f.fsm.Restore(r)
}

// Resumed reports whether Open restored everything this node had applied before it stopped. If not, the state
// may be older than what the node has already served, and it must not be served until a leader confirms it.
func (n *Node) Resumed() bool { return n.resumed }
