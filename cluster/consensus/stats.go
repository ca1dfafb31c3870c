package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// CurrentTerm is the node's term.
func (n *Node) CurrentTerm() uint64 { return n.raft.CurrentTerm() }

// CommitIndex is the last index that this node knows to be committed. It counts raft's own entries, too.
func (n *Node) CommitIndex() uint64 { return n.raft.CommitIndex() }

// AppliedIndex is the last applied index, including Raft's internal entries. Machine.Applied returns the last command.
func (n *Node) AppliedIndex() uint64 { return n.raft.AppliedIndex() }

// Stats describes a node for status pages. The values are not read atomically.
type Stats struct {
	State       string // Follower, Candidate, Leader or Shutdown
	Term        uint64
	Last        uint64 // end of this node's log
	Commit      uint64
	Applied     uint64
	LastContact time.Time // with the leader; zero: none yet, or this node leads
}

// Stats returns the node's current Raft status.
func (n *Node) Stats() Stats {
	s := Stats{
		State:   n.raft.State().String(),
		Term:    n.CurrentTerm(),
		Applied: n.AppliedIndex(),
		Commit:  n.CommitIndex(),
		Last:    n.raft.LastIndex(),
	}
	if !n.IsLeader() {
		s.LastContact = n.raft.LastContact()
	}
	return s
}

// OldestCommand returns the first command in the log on disk, or nil if there is none. It may be uncommitted.
func (n *Node) OldestCommand() ([]byte, error) {
	first, err := n.stores.FirstIndex()
	if err != nil || first == 0 {
		return nil, err
	}
	last, err := n.stores.LastIndex()
	for index := first; index <= last && err == nil; index++ {
		var entry raft.Log
		if err = n.stores.GetLog(index, &entry); err == nil && entry.Type == raft.LogCommand {
			return entry.Data, nil
		}
	}
	return nil, err
}
