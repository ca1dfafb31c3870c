package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"loggia/internal/atomicfile"
)

// fenceFileName is the file that keeps a node from starting once its state is known to be wrong. It holds the reason.
// Without it, a supervisor would restart the node, which would serve that state until it noticed again.
const fenceFileName = "fenced"

// Fence stops the node through Options.OnFatal and makes every later Open fail with the same reason, which should
// name the operator's next step. A Recovery or LiftFence lifts it.
func (n *Node) Fence(reason error) { n.stores.fence(reason) }

func (s *stores) fence(reason error) {
	s.fenceOnce.Do(func() {
		if s.dir != "" {
			err := atomicfile.WriteStrict(filepath.Join(s.dir, fenceFileName), []byte(reason.Error()+"\n"))
			reason = errors.Join(reason, err)
		}
		s.fatal(reason)
	})
}

func (s *stores) checkNotFenced() error {
	if s.dir == "" {
		return nil
	}
	path := filepath.Join(s.dir, fenceFileName)
	reason, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("this node stopped itself earlier (%s): %s", path, strings.TrimSpace(string(reason)))
}

func (s *stores) liftFence() error {
	if s.dir == "" {
		return nil
	}
	return LiftFence(s.dir)
}

// Fenced reports whether the node with this Options.Dir has been fenced.
func Fenced(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, fenceFileName))
	return err == nil
}

// LiftFence lets the stopped node with this Options.Dir start again.
func LiftFence(dir string) error {
	if err := os.Remove(filepath.Join(dir, fenceFileName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Lacks reports whether this node's log ends before an entry, or has one of another term in its place.
func (n *Node) Lacks(p Position) bool {
	var entry raft.Log
	return p.Index > n.raft.LastIndex() || n.stores.GetLog(p.Index, &entry) == nil && entry.Term != p.Term
}

// DeleteRange implements raft.LogStore. Raft deletes a prefix that a snapshot covers, or a suffix that conflicts with
// the leader's log. A committed entry never conflicts, unless a voter has forgotten it.
func (s *stores) DeleteRange(from, to uint64) error {
	applied := s.resumedAt.Load()
	if r := s.raft.Load(); r != nil {
		applied = max(applied, r.AppliedIndex())
	}
	if from > applied {
		return s.checked.DeleteRange(from, to)
	}
	compaction, err := s.isCompaction(from)
	if err != nil {
		return err
	}
	if compaction {
		return s.checked.DeleteRange(from, to)
	}
	err = fmt.Errorf("the leader's log lacks entries %d to %d, which this node has applied: another voter was rolled back, "+
		"for example from a VM snapshot, and acknowledged writes were lost. Keep a copy of this data directory, "+
		"remove the node with `loggia members remove`, and join it again with an empty one", from, applied)
	s.fence(err)
	return err
}

// isCompaction reports whether a deletion starts at the beginning of the log, within the newest snapshot.
func (s *stores) isCompaction(from uint64) (bool, error) {
	first, err := s.FirstIndex()
	if err != nil || from > first {
		return false, err
	}
	snapshots, err := s.snapshots.List()
	return len(snapshots) > 0 && from <= snapshots[0].Index, err
}
