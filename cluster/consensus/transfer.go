package consensus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// TransferLeadership transfers leadership to one of Options.Successors, or else to the voter with the most complete log.
// If that voter does not respond, it tries any other. Raft accepts no writes during each attempt.
func (n *Node) TransferLeadership(ctx context.Context) error {
	if !n.IsLeader() {
		return ErrNotLeader
	}
	answering, silent, err := n.transferCandidates()
	if err != nil {
		return err
	}
	preferred, others := n.splitByPreference(answering)
	if len(silent) == 0 && (len(preferred) == 0 || len(others) == 0) {
		if err = n.tryTransfer(ctx, answering...); err == nil {
			return nil
		}
	}
	for _, s := range slices.Concat(preferred, others, silent) {
		if !n.IsLeader() || ctx.Err() != nil {
			break
		}
		e := n.tryTransfer(ctx, s)
		if e == nil {
			return nil
		}
		err = errors.Join(err, e)
	}
	return err
}

func (n *Node) splitByPreference(voters []raft.Server) (preferred, others []raft.Server) {
	var ids []string
	if n.o.Successors != nil {
		ids = n.o.Successors()
	}
	for _, s := range voters {
		if slices.Contains(ids, string(s.ID)) {
			preferred = append(preferred, s)
		} else {
			others = append(others, s)
		}
	}
	return preferred, others
}

// TransferLeadershipTo makes one attempt to transfer leadership to another voter. It returns nil when this node has
// stepped down, which does not prove that the voter wins the election.
func (n *Node) TransferLeadershipTo(ctx context.Context, nodeID string) error {
	answering, silent, err := n.transferCandidates()
	if err != nil {
		return err
	}
	for _, s := range append(answering, silent...) {
		if string(s.ID) == nodeID {
			return n.tryTransfer(ctx, s)
		}
	}
	return fmt.Errorf("%w has the ID %s", ErrNoOtherVoter, nodeID)
}

// Unresponsive returns the IDs of the nodes that do not respond to this leader's heartbeats.
func (n *Node) Unresponsive() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.lead.leading {
		return nil
	}
	return slices.Collect(maps.Keys(n.failing))
}

// transferBackoff is how long a voter gets no further attempt after one that timed out. Raft queues an attempt for the
// goroutine that replicates to the voter, which may be waiting for a retry or a response. A second attempt would block
// on that queue, and Raft would refuse writes meanwhile, or in all later terms if it lost leadership first.
const transferBackoff = 3 * appendTimeout

var errTransferBackoff = errors.New("the last leadership transfer timed out; try again in 30 s")

// tryTransfer makes one attempt, to a single voter or to the one that Raft picks from all of them.
func (n *Node) tryTransfer(ctx context.Context, to ...raft.Server) error {
	start := time.Now()
	term := n.raft.CurrentTerm()
	n.mu.Lock()
	waiting := slices.ContainsFunc(to, func(s raft.Server) bool {
		last := n.timedOut[s.ID]
		return last.term == term && start.Sub(last.at) < transferBackoff
	})
	n.mu.Unlock()
	if waiting {
		return errTransferBackoff
	}
	var err error
	if len(to) == 1 {
		err = n.wait(ctx, n.raft.LeadershipTransferToServer(to[0].ID, to[0].Address))
	} else {
		err = n.wait(ctx, n.raft.LeadershipTransfer())
	}
	if err != nil && (ctx.Err() != nil || time.Since(start) >= n.raft.ReloadableConfig().ElectionTimeout) {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, s := range to {
			n.timedOut[s.ID] = transferAttempt{term, start}
		}
	}
	return err
}

type transferAttempt struct {
	term uint64
	at   time.Time
}

// transferCandidates returns the other voters, split by whether they respond to heartbeats.
func (n *Node) transferCandidates() (answering, silent []raft.Server, err error) {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, nil, translateError(err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range f.Configuration().Servers {
		switch {
		case s.Suffrage != raft.Voter || string(s.ID) == n.o.NodeID:
		case n.failing[string(s.ID)]:
			silent = append(silent, s)
		default:
			answering = append(answering, s)
		}
	}
	if len(answering)+len(silent) == 0 {
		return nil, nil, ErrNoOtherVoter
	}
	return answering, silent, nil
}

// ErrNoOtherVoter means that there is no other voter to transfer leadership to.
var ErrNoOtherVoter = errors.New("no other voter")

// TimeoutNow implements raft.Transport. Raft accepts no writes while it waits for this call, so the call has a shorter
// timeout than an append.
func (t *streamTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress,
	args *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	done := make(chan error, 1)
	go func() { // ends at the transport's deadline, possibly after this function has returned
		done <- t.NetworkTransport.TimeoutNow(id, target, args, &raft.TimeoutNowResponse{})
	}()
	timer := time.NewTimer(t.acceptTimeout)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-timer.C:
		return errSilent
	}
}

var errSilent = errors.New("no response")

// acceptTimeout is how long a node may take to accept leadership. That needs one round trip, or three with a new
// connection.
func acceptTimeout(rtt time.Duration) time.Duration { return max(250*time.Millisecond, 4*rtt) }
