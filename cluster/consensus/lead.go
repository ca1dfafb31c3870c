package consensus

import (
	"context"
	"sync"
	"time"

	"loggia/internal/backoff"
)

// barrierTimeout limits the term's first barrier. restartDelay is the pause before failed leader tasks are restarted.
const (
	barrierTimeout = 10 * time.Second
	restartDelay   = time.Second
)

// Lead runs tasks whenever this node is the leader, until ctx ends. They start after the term's first barrier, and
// their context is canceled when leadership is lost. A run starts only after the previous one has returned. If tasks
// fails, the node transfers leadership. If no other node takes over, tasks is restarted.
func (n *Node) Lead(ctx context.Context, tasks func(context.Context) error) error {
	ended := uint64(0) // epoch of the last finished run, so that other events do not restart it
	for {
		n.mu.Lock()
		now := n.lead
		n.mu.Unlock()
		if now.leading && now.epoch != ended {
			if n.runTasks(ctx, now, tasks) {
				continue
			}
			ended = now.epoch
		}
		n.mu.Lock()
		same := n.lead == now
		changed := n.changed
		n.mu.Unlock()
		if !same && ctx.Err() == nil {
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		case <-n.ctx.Done():
			return nil
		}
	}
}

// runTasks runs the leader tasks once. It reports whether they should be restarted if this node is still the leader.
func (n *Node) runTasks(ctx context.Context, since leadership, tasks func(context.Context) error) (again bool) {
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { n.cancelOnLoss(ctx, since, cancel) })
	defer watch.Wait()
	defer cancel()
	if _, err := n.awaitBarrier(ctx); err != nil { // shared with the first requests of the term
		return n.waitToRestart(ctx)
	}
	err := tasks(ctx)
	if err == nil || ctx.Err() != nil || !n.IsLeader() {
		return false
	}
	n.o.Logger.Error("leader tasks failed; transferring leadership", "error", err)
	if err := n.TransferLeadership(ctx); err != nil {
		n.o.Logger.Warn("leadership transfer failed", "error", err)
	}
	return n.waitToRestart(ctx)
}

// waitToRestart waits for restartDelay. It returns false if ctx ends first.
func (n *Node) waitToRestart(ctx context.Context) bool {
	return backoff.Sleep(ctx, restartDelay) == nil
}

// cancelOnLoss calls cancel when the given leadership is lost or the node closes. It returns once ctx has ended.
func (n *Node) cancelOnLoss(ctx context.Context, since leadership, cancel func()) {
	for {
		n.mu.Lock()
		lost := n.lead.epoch != since.epoch
		changed := n.changed
		n.mu.Unlock()
		if lost {
			cancel()
		}
		select {
		case <-changed:
		case <-n.ctx.Done():
			cancel()
			return
		case <-ctx.Done():
			return
		}
	}
}
