package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/digest"
)

const (
	hashCheckInterval = 10 * time.Second
	hashCheckDelay    = time.Second // for the other voters to reach the index
	hashCheckTimeout  = 5 * time.Second
)

// checkStateHashes compares this node's state with the voters' and stops the node if it is the odd one out (M3).
// It checks the current state, and the latest checkpoint, which lagging nodes and older releases can answer for.
func (n *Node) checkStateHashes(ctx context.Context) error {
	var confirmedCurrent, confirmedCheckpoint uint64
	check := func(index uint64, hash digest.Digest, confirmed *uint64) {
		if index != *confirmed && n.checkStateHash(ctx, index, hash) {
			*confirmed = index
		}
	}
	wait := func(d time.Duration) bool {
		_ = backoff.Sleep(ctx, d)
		return ctx.Err() == nil
	}
	for wait(hashCheckInterval) {
		index, hash := n.machine.Hash()
		if !wait(hashCheckDelay) {
			break
		}
		check(index, hash, &confirmedCurrent)
		if index != confirmedCurrent {
			n.checkAtLeadersIndex(ctx, index)
		}
		if index, hash, ok := n.machine.LatestHash(); ok {
			check(index, hash, &confirmedCheckpoint)
		}
	}
	return nil
}

// checkAtLeadersIndex covers a node that has applied more than the leader has committed, so that no voter can answer
// for its current index. That happens after a rolled-back voter has let two nodes lead in one term.
func (n *Node) checkAtLeadersIndex(ctx context.Context, applied uint64) {
	leader, _ := n.raft.Leader()
	if leader == "" || leader == n.id.Node {
		return
	}
	limited, cancel := context.WithTimeout(ctx, hashCheckTimeout)
	defer cancel()
	committed, err := n.peers.ReadIndex(limited, leader)
	if err != nil || committed >= applied {
		return
	}
	if hash, ok := n.machine.HashAt(committed); ok {
		n.checkStateHash(ctx, committed, hash)
	}
}

// checkStateHash reports whether a majority of the voters has the same hash at the index.
func (n *Node) checkStateHash(ctx context.Context, index uint64, own digest.Digest) bool {
	poll, err := n.pollHashes(ctx, index, own)
	if err != nil {
		return false
	}
	switch poll.verdict(own) {
	case hashConfirmed:
		return true
	case hashOutvoted:
		n.raft.raft.Fence(fmt.Errorf("this node's state differs from the other voters' at index %d (%v). Keep a copy of this data "+
			"directory, remove the node with `loggia members remove`, and join it again with an empty one", index, poll))
	case hashDisputed:
		n.log.Error("the state differs between voters, and too few responded to tell which is wrong; start the missing voters",
			"index", index, "hashes", poll.String())
	}
	return false
}

func (n *Node) pollHashes(ctx context.Context, index uint64, own digest.Digest) (hashPoll, error) {
	servers, err := n.raft.servers()
	poll := hashPoll{hashes: map[gallery.NodeID]digest.Digest{}}
	poll.leader, _ = n.raft.Leader()
	ctx, cancel := context.WithTimeout(ctx, hashCheckTimeout)
	defer cancel()
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		poll.voters++
		calls.Go(func() {
			id, hash := gallery.NodeID(s.ID), own
			if id != n.id.Node {
				var err error
				if hash, err = n.peers.HashAt(ctx, id, index); err != nil {
					return
				}
			}
			mu.Lock()
			defer mu.Unlock()
			poll.hashes[id] = hash
		})
	}
	calls.Wait()
	return poll, err
}

// hashPoll holds the voters' state hashes at one index.
type hashPoll struct {
	voters int
	leader gallery.NodeID
	hashes map[gallery.NodeID]digest.Digest // of the voters that responded
}

func (p hashPoll) String() string {
	short := map[string]string{}
	for id, hash := range p.hashes {
		short[string(id)] = hash.Short()
	}
	return fmt.Sprint(short)
}

type hashVerdict int

const (
	hashUnknown   hashVerdict = iota // no difference, and no majority yet
	hashConfirmed                    // a majority has this hash
	hashDisputed                     // a difference that the missing responses could decide either way
	hashOutvoted
)

// verdict never outvotes a hash that has or could get a majority. If no hash has one, the leader's prevails.
func (p hashPoll) verdict(own digest.Digest) hashVerdict {
	quorum, missing := p.voters/2+1, p.voters-len(p.hashes)
	votes, most := map[digest.Digest]int{}, 0
	for _, hash := range p.hashes {
		votes[hash]++
		most = max(most, votes[hash])
	}
	leaders, leaderResponded := p.hashes[p.leader]
	switch {
	case votes[own] >= quorum:
		return hashConfirmed
	case votes[own] == len(p.hashes):
		return hashUnknown
	case most >= quorum, leaderResponded && leaders != own && votes[own]+missing < quorum:
		return hashOutvoted
	}
	return hashDisputed
}
