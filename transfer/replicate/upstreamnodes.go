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

// fromUpstream requests tree nodes from the upstream regions in turn. Otherwise the origin would send the trees once
// per region. What has not arrived after nodeTimeout remains in left, and later calls make one attempt without waiting
// until one succeeds.
func (n *nodes) fromUpstream(ctx context.Context, want []chunk.ID, left missingNodes) error {
	r := n.r
	deadline := r.sourceSet.now().Add(nodeTimeout)
	for polls := 0; len(left) > 0 && r.relayed.Load(); polls++ {
		if s := n.nextUpstream(); s != nil {
			before := len(left)
			if _, err := n.from(ctx, s, want, left); err != nil {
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
		if n.upstreamLags = n.upstreamLags || r.sourceSet.now().After(deadline); n.upstreamLags {
			return nil
		}
		if err := backoff.Sleep(ctx, nodePollBackoff.Ceiling(polls)); err != nil {
			return err
		}
	}
	return nil
}

// nextUpstream returns an upstream region that can be asked now, or nil. It is the same one until a request misses.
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
