package replicate

import (
	"context"
	"time"

	"loggia/internal/backoff"
	"loggia/transfer/chunk"
)

// Peers do not announce tree nodes, so a region outside the core polls for them.
var nodePollBackoff = backoff.Policy{Base: 50 * time.Millisecond, Max: 500 * time.Millisecond}

const nodeTimeout = time.Minute

// fromUpstream requests tree nodes from one upstream region after another, so that the origin need not send the trees
// to every region. It gives up after nodeTimeout without progress, and the missing nodes remain in left. Later calls
// then make only one attempt each, until one succeeds.
func (n *nodes) fromUpstream(ctx context.Context, want []chunk.ID, left missingNodes) error {
	r := n.r
	deadline := r.sourceSet.now().Add(nodeTimeout)
	for polls := 0; len(left) > 0 && r.relayed.Load(); polls++ {
		if s := n.nextUpstream(); s != nil {
			before := len(left)
			if _, err := n.fetchFromSource(ctx, s, nil, want, left); err != nil {
				return err
			}
			if len(left) == 0 {
				n.upstreamLags = false
				return nil
			}
			if len(left) < before {
				deadline = r.sourceSet.now().Add(nodeTimeout)
			}
			n.upstreamMisses++
		}
		n.upstreamLags = n.upstreamLags || r.sourceSet.now().After(deadline)
		if n.upstreamLags {
			return nil
		}
		if err := backoff.Sleep(ctx, nodePollBackoff.Ceiling(polls)); err != nil {
			return err
		}
	}
	return nil
}

// nextUpstream returns an upstream region that can take a request now, or nil. It returns the same one until a request
// to it leaves nodes missing.
func (n *nodes) nextUpstream() *sourceState {
	var ready []*sourceState
	for _, s := range n.r.sourceSet.list() {
		if s.upstream.Load() && n.r.sourceSet.ready(s) && (s.peer == nil || s.peer.serving.Load()) {
			ready = append(ready, s)
		}
	}
	if len(ready) == 0 {
		return nil
	}
	return ready[n.upstreamMisses%len(ready)]
}
