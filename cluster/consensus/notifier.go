package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// notifier tells followers immediately that an entry is committed. Raft alone would tell them with the next entry or
// after its commit timeout, which delays clients that read their own write on a follower.
//
// A notification is an ordinary append without entries, sent over a separate connection. It carries the leader's term
// like any other append, so it is safe for it to arrive late or out of order.
type notifier struct {
	node      *Node
	transport appender // set by StreamTransport

	mu        sync.Mutex
	term      uint64 // latest term in which this node saw a commit
	committed uint64 // highest index known to be committed
	followers map[raft.ServerID]*follower
}

// appender is the part of raft.NetworkTransport that sends notifications.
type appender interface {
	AppendEntries(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error
}

// follower is the notification state of one follower.
type follower struct {
	at          raft.ServerAddress
	last        raft.AppendEntriesRequest // an empty append that follows the last entry it acknowledged
	knownCommit uint64                    // highest commit index that it has received
	notifying   bool
}

// commit records that all entries up to index were committed in term or earlier, and notifies the followers that have
// them.
func (n *notifier) commit(term, index uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.term = max(n.term, term)
	n.committed = max(n.committed, index)
	for id, f := range n.followers {
		n.notifyLocked(id, f)
	}
}

// acknowledged records that a follower has accepted the append in args.
func (n *notifier) acknowledged(id raft.ServerID, at raft.ServerAddress, args *raft.AppendEntriesRequest) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := n.followers[id]
	if f == nil {
		f = &follower{}
		n.followers[id] = f
	}
	f.at = at
	f.knownCommit = max(f.knownCommit, args.LeaderCommitIndex)
	if len(args.Entries) == 0 {
		return
	}
	end := args.Entries[len(args.Entries)-1]
	f.last = raft.AppendEntriesRequest{RPCHeader: args.RPCHeader, Term: args.Term, PrevLogEntry: end.Index, PrevLogTerm: end.Term}
	n.notifyLocked(id, f)
}

// notifyLocked sends a follower the commit index if it has advanced. The index is capped at the last entry that the
// follower acknowledged in this term. Beyond that, its log may hold conflicting entries. Acknowledgments from earlier
// terms do not count, because another leader may have replaced those entries since.
func (n *notifier) notifyLocked(id raft.ServerID, f *follower) {
	if f.last.Term < n.term {
		return
	}
	args := f.last
	args.LeaderCommitIndex = min(n.committed, args.PrevLogEntry)
	if f.notifying || args.LeaderCommitIndex <= f.knownCommit {
		return
	}
	at := f.at
	f.notifying = n.node.spawn(func() {
		var resp raft.AppendEntriesResponse
		err := n.transport.AppendEntries(id, at, &args, &resp)
		n.mu.Lock()
		defer n.mu.Unlock()
		f.notifying = false
		if err == nil && resp.Success { // on failure, Raft's next append carries the commit index
			f.knownCommit = max(f.knownCommit, args.LeaderCommitIndex)
			n.notifyLocked(id, f)
		}
	})
}
