package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The pause between two appends to a non-voter grows with their number, so the leader sends about 200 such appends per
// second in a cluster of any size up to 100.
const (
	pausePerNonVoter = 5 * time.Millisecond
	maxAppendPause   = 500 * time.Millisecond
)

// Raft sends a heartbeat every 0.1 to 0.2 of its timeout, which is at least 1 s. That rate keeps the leader's lease, to
// which non-voters do not contribute. With the longest pause they still get two heartbeats per timeout.
const maxHeartbeatPause = 300 * time.Millisecond

// batching makes the leader send entries to non-voters in batches. Each append costs its receiver three syncs, and a
// version for N regions takes 2N entries. Commits never wait for a non-voter, so they are not delayed.
type batching struct {
	raft raftStatus

	mu     sync.Mutex
	wakeUp map[raft.ServerID]chan struct{}
}

// pause is called after a successful append. Raft builds the next request when it returns, from all entries that have
// arrived meanwhile. An entry that follows an idle period is therefore sent at once.
func (b *batching) pause(ctx context.Context, id raft.ServerID, sent *raft.AppendEntriesRequest) {
	entries := len(sent.Entries)
	heartbeat := entries == 0 && sent.PrevLogEntry == 0 && sent.LeaderCommitIndex == 0 // from a goroutine of its own
	if entries == 0 && !heartbeat || entries >= maxAppend {
		// It carried only the commit index, or the node is catching up.
		return
	}
	nonVoters := 0
	for _, s := range b.raft.servers() {
		if s.Suffrage != raft.Voter {
			nonVoters++
		} else if s.ID == id {
			return
		}
	}
	limit := maxAppendPause
	wakeUp := b.channel(id)
	if heartbeat {
		limit = maxHeartbeatPause
		wakeUp = nil
	}
	timer := time.NewTimer(min(limit, time.Duration(nonVoters)*pausePerNonVoter))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wakeUp:
	case <-ctx.Done():
	}
}

func (b *batching) channel(id raft.ServerID) chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.wakeUp[id] == nil {
		b.wakeUp[id] = make(chan struct{}, 1)
	}
	return b.wakeUp[id]
}

// Expedite makes the leader send a non-voter its pending entries now instead of with the next batch. Call it when that
// node is about to wait for an index, after its write or its request for a read index.
func (n *Node) Expedite(nodeID string) {
	select {
	case n.o.batching.channel(raft.ServerID(nodeID)) <- struct{}{}:
	default:
	}
}
