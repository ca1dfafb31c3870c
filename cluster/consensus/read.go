package consensus

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// rounds lets concurrent reads share one leadership confirmation. It is guarded by Node.mu.
type rounds struct {
	next    *round // not started yet, so new reads may join it
	running bool
	first   *termBarrier // of the latest term that needed one, or nil

	requests atomic.Int32 // running requests for a term; needs no lock
}

// termBarrier is the first barrier of a term. All callers in that term share it.
type termBarrier struct {
	term uint64
	done chan struct{}
	err  error // valid after done
}

// failed reports whether the barrier has finished with an error.
func (f *termBarrier) failed() bool {
	select {
	case <-f.done:
		return f.err != nil
	default:
		return false
	}
}

type round struct {
	done  chan struct{}
	index uint64
	err   error
}

// roundTimeout limits one leadership confirmation.
const roundTimeout = 5 * time.Second

// Ask requests a voter's current term.
type Ask func(ctx context.Context, nodeID string) (term uint64, err error)

// ReadIndex returns the index of a command. A node that has applied that index has seen every write acknowledged before
// the call. It fails with ErrNotLeader if leadership cannot be confirmed.
//
// After the term's first barrier, the leader records its term and commit index, then requests the voters' terms. If a
// quorum reports the same term, no other leader can have committed anything. Raft's VerifyLeader is not used, because
// it counts responses to requests sent before the call, which amounts to a lease.
func (n *Node) ReadIndex(ctx context.Context, ask Ask) (uint64, error) {
	n.mu.Lock()
	if n.rounds.next == nil {
		n.rounds.next = &round{done: make(chan struct{})}
	}
	r := n.rounds.next
	if !n.rounds.running {
		n.rounds.running = n.spawnLocked(func() { n.runRounds(ask) })
	}
	running := n.rounds.running
	n.mu.Unlock()
	if !running {
		return 0, fmt.Errorf("%w: %w", ErrNotLeader, ErrClosed)
	}
	select {
	case <-r.done:
		return r.index, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (n *Node) runRounds(ask Ask) {
	for {
		n.mu.Lock()
		r := n.rounds.next
		n.rounds.next = nil
		if r == nil {
			n.rounds.running = false
			n.mu.Unlock()
			return
		}
		n.mu.Unlock()
		ctx, cancel := context.WithTimeout(n.ctx, roundTimeout)
		r.index, r.err = n.confirm(ctx, ask)
		cancel()
		close(r.done)
	}
}

func (n *Node) confirm(ctx context.Context, ask Ask) (uint64, error) {
	term, err := n.awaitBarrier(ctx)
	if err != nil {
		return 0, err
	}
	commit := n.raft.CommitIndex()
	servers, err := n.Servers()
	if err != nil {
		return 0, err
	}
	if err := n.majority(ctx, servers, term, ask); err != nil {
		return 0, err
	}
	if !n.leads(term) {
		return 0, fmt.Errorf("%w: leadership changed", ErrNotLeader)
	}
	return n.lastCommand(commit), nil
}

// Settle waits until this leader has applied all entries of earlier terms and Options.Begin has returned. Until then,
// its state machine may lack acknowledged writes. It fails with ErrNotLeader.
func (n *Node) Settle(ctx context.Context) error {
	_, err := n.awaitBarrier(ctx)
	return err
}

// awaitBarrier waits for the term's first barrier and returns the term. Until then, the leader does not know how much of
// the Raft log is committed.
func (n *Node) awaitBarrier(ctx context.Context) (uint64, error) {
	term := n.raft.CurrentTerm()
	if !n.leads(term) {
		return 0, ErrNotLeader
	}
	f, ok := n.barrier(term)
	if !ok {
		return 0, fmt.Errorf("%w: %w", ErrNotLeader, ErrClosed)
	}
	select {
	case <-f.done:
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", ErrNotLeader, ctx.Err())
	}
	if f.err != nil {
		return 0, fmt.Errorf("%w: %w", ErrNotLeader, f.err)
	}
	if !n.leads(term) { // the barrier may be a later term's
		return 0, fmt.Errorf("%w: leadership changed", ErrNotLeader)
	}
	return term, nil
}

// barrier returns the term's first barrier, and starts it if necessary. ok is false if the node is closing.
func (n *Node) barrier(term uint64) (f *termBarrier, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if f := n.rounds.first; f != nil && f.term == term && !f.failed() {
		return f, true
	}
	f = &termBarrier{term: term, done: make(chan struct{})}
	ok = n.spawnLocked(func() {
		defer close(f.done)
		f.err = n.beginTerm()
	})
	if ok {
		n.rounds.first = f
	}
	return f, ok
}

// beginTerm runs a barrier and Options.Begin concurrently, and waits for both.
func (n *Node) beginTerm() error {
	ctx, cancel := context.WithCancel(n.ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()
	if n.o.Begin != nil {
		servers, err := n.Servers()
		if err != nil {
			return err
		}
		background.Go(func() { n.o.Begin(ctx, n.others(servers)) })
	}
	if err := n.wait(n.ctx, n.raft.Barrier(barrierTimeout)); err != nil {
		return err
	}
	background.Wait()
	return nil
}

// others returns the IDs of the other voters.
func (n *Node) others(servers []Server) []string {
	var out []string
	for _, s := range servers {
		if s.Voter && s.ID != n.o.NodeID {
			out = append(out, s.ID)
		}
	}
	return out
}

// leads reports whether this node is the leader in the given term.
func (n *Node) leads(term uint64) bool {
	return n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term
}

// majority queries all voters concurrently. It returns once a quorum, including this node, has confirmed the term.
func (n *Node) majority(ctx context.Context, servers []Server, term uint64, ask Ask) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	voters := 0
	yes := 0
	answers := make(chan bool, len(servers))
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		voters++
		if s.ID == n.o.NodeID {
			yes++
			continue
		}
		n.spawn(func() { // does not run if the node is closing, but then ctx is canceled
			t, err := n.requestTerm(ctx, ask, s.ID)
			answers <- err == nil && t == term
		})
	}

	need := voters/2 + 1
	pending := voters - yes
	for yes < need {
		if pending == 0 {
			return fmt.Errorf("%w: no quorum: %d of %d voters confirmed term %d", ErrNotLeader, yes, voters, term)
		}
		changed := n.Changed()
		if !n.leads(term) {
			return fmt.Errorf("%w: leadership changed", ErrNotLeader)
		}
		select {
		case ok := <-answers:
			pending--
			if ok {
				yes++
			}
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%w: timed out waiting for a quorum", ErrNotLeader)
		}
	}
	return nil
}

// lastCommand returns the index of the last command at or before i. The state machine never sees Raft's internal
// entries, so a caller could not wait for one of those.
func (n *Node) lastCommand(i uint64) uint64 {
	for ; i > 0; i-- {
		var l raft.Log
		if err := n.stores.GetLog(i, &l); err != nil {
			break // compacted, so already applied
		}
		if l.Type == raft.LogCommand {
			return i
		}
	}
	applied, _ := n.o.Machine.Applied()
	return min(applied, i)
}

// maxLateRequests limits the requests for a term that may outlive their rounds, as those to a silent voter do.
const maxLateRequests = 16

// requestTerm lets a request finish after a quorum has ended its round. Canceling it would close its connection, so that
// each read barrier would cost the slowest voter a TLS handshake.
func (n *Node) requestTerm(ctx context.Context, ask Ask, voter string) (uint64, error) {
	defer n.rounds.requests.Add(-1)
	if n.rounds.requests.Add(1) <= maxLateRequests {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(n.ctx, roundTimeout)
		defer cancel()
	}
	return ask(ctx, voter)
}
