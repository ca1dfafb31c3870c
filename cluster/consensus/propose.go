package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// enqueueTimeout limits the wait for space in Raft's queue.
const enqueueTimeout = 5 * time.Second

// Propose appends a command to the log and returns the result of applying it on this node. ErrNotLeader and ErrTooLarge
// mean that nothing was done. ErrUnknownOutcome means that the command may still take effect.
func (n *Node) Propose(ctx context.Context, data []byte) (result any, index uint64, err error) {
	if len(data) > MaxCommand {
		return nil, 0, fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, len(data), MaxCommand)
	}
	if err := ctx.Err(); err != nil {
		return nil, 0, err
	}
	timeout := enqueueTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(time.Until(end), time.Millisecond)) // Raft treats 0 as no timeout
	}
	f := n.raft.ApplyLog(raft.Log{Data: data}, timeout)
	if err := n.wait(ctx, f); err != nil {
		return nil, 0, outcome(err)
	}
	if isFatal(f.Response()) {
		return nil, 0, fmt.Errorf("%w: the state machine has stopped", ErrUnknownOutcome)
	}
	return f.Response(), f.Index(), nil
}

// outcome classifies a failed write as ErrNotLeader or ErrUnknownOutcome. After a local disk error the outcome is
// unknown: the entry may be on disk, and is then committed when the node restarts.
func outcome(err error) error {
	if errors.Is(err, ErrNotLeader) || errors.Is(err, ErrUnknownOutcome) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
}

// wait waits for a future until ctx ends. If the future succeeds, followers are notified of the commit.
func (n *Node) wait(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	if !n.spawn(func() {
		err := f.Error()
		if err == nil {
			index := n.raft.CommitIndex() // read before the term, so it was committed in that term or earlier
			n.o.notifier.commit(n.raft.CurrentTerm(), index)
		}
		done <- err
	}) { // the future resolves when leadership is lost, at the latest
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, ErrClosed)
	}
	select {
	case err := <-done:
		return translateError(err)
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
	}
}

func translateError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore):
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	case errors.Is(err, raft.ErrRaftShutdown):
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, ErrClosed)
	}
	return err
}
