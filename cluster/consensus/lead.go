package consensus

import (
	"context"
	"sync"
	"time"
)

// barrierTimeout limits the term's first barrier. restartDelay is the pause before failed leader tasks are restarted.
const (
	barrierTime = 10 * time.Second
	restTime    = time.Second
)

// Lead runs tasks whenever this node is the leader, until ctx ends. They start after the term's first barrier, and
// their context is canceled when leadership is lost. A run starts only after the previous one has returned. If tasks
// fails, the node transfers leadership. If no other node takes over, tasks is restarted.
func (n *Node) Lead(ctx context.Context, duties func(context.Context) error) error {
	ended := uint64(0) // epoch of the last finished run, so that other events do not restart it
	for {
		n.mu.Lock()
		now := n.lead
		n.mu.Unlock()
		if now.leading && now.word != ended {
			if n.scope(ctx, now, duties) {
				continue
			}
			ended = now.word
		}
		n.mu.Lock()
		same, changed := n.lead == now, n.changed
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
func (n *Node) scope(ctx context.Context, since leadership, duties func(context.Context) error) (again bool) {
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { n.endWith(ctx, since, cancel) })
	defer watch.Wait()
	defer cancel()
	if _, err := n.settled(ctx); err != nil { // shared with the first requests of the term
		return n.rest(ctx)
	}
	err := duties(ctx)
	if err == nil || ctx.Err() != nil || !n.IsLeader() {
		return false
	}
	n.o.Logger.Error("leader tasks failed; transferring leadership", "error", err)
	if err := n.TransferLeadership(ctx); err != nil {
		n.o.Logger.Warn("leadership transfer failed", "error", err)
	}
	return n.rest(ctx)
}

// waitToRestart waits for restartDelay. It returns false if ctx ends first.
func (n *Node) rest(ctx context.Context) bool {
	t := time.NewTimer(restTime)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// cancelOnLoss calls cancel when the given leadership is lost or the node closes. It returns once ctx has ended.
func (n *Node) endWith(ctx context.Context, since leadership, cancel func()) {
	for {
		n.mu.Lock()
		lost, changed := n.lead.word != since.word, n.changed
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
