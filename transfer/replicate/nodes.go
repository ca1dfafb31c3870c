package replicate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"loggia/internal/backoff"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// nodes reads tree nodes from the target. It downloads missing ones from a source and stores them in the target. It
// caches all nodes of the downloaded frames, because neighbors are usually read next. It is not safe for concurrent
// use.
type nodes struct {
	r     *run
	cache map[chunk.ID][]byte
	order []chunk.ID // keys of cache, oldest first
	size  int        // bytes in cache

	upstreamMisses int  // requests that an upstream region did not satisfy
	upstreamLags   bool // the last wait for upstream regions timed out
}

// maxNodeCache limits the node cache in bytes: twice the leaves of maxLeaves spans of the default size. Evicted nodes
// are read from the target.
const maxNodeCache = 16 << 20

// usualNode is the typical size of a node in bytes, from which the duration of a request is estimated.
const usualNode = 90 << 10

// earlyStallDivisor shortens the stall timeout of a request for nodes, from 1 minute to 10 s, if another source could
// supply them. No data is requested until they arrive.
const earlyStallDivisor = 6

func newNodes(r *run) *nodes { return &nodes{r: r, cache: map[chunk.ID][]byte{}} }

// Node implements manifest.Getter.
func (n *nodes) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	if b, ok := n.cache[id]; ok {
		return b, nil
	}
	missing, err := n.r.target.Missing([]chunk.ID{id})
	if err != nil {
		return nil, err
	}
	if len(missing) == 0 {
		b, err := n.r.target.Node(ctx, id)
		if !errors.Is(err, repository.ErrDamaged) && !errors.Is(err, repository.ErrMissing) {
			return b, err
		}
	}
	if err := n.fetch(ctx, []chunk.ID{id}); err != nil {
		return nil, err
	}
	if b, ok := n.cache[id]; ok {
		return b, nil
	}
	return n.r.target.Node(ctx, id)
}

// prefetch downloads the nodes that are neither cached nor in the target, in one request.
func (n *nodes) prefetch(ctx context.Context, ids []chunk.ID) error {
	var want []chunk.ID
	for _, id := range ids {
		if _, ok := n.cache[id]; !ok {
			want = append(want, id)
		}
	}
	want, err := n.r.target.Missing(want)
	if err != nil {
		return err
	}
	return n.fetch(ctx, want)
}

// fetch tries the sources in order of response time until all nodes have arrived. It removes duplicate ids, which
// identical spans produce.
func (n *nodes) fetch(ctx context.Context, ids []chunk.ID) error {
	left := make(missingNodes, len(ids))
	var want []chunk.ID
	for _, id := range ids {
		if !left[id] {
			left[id] = true
			want = append(want, id)
		}
	}

	if err := n.fromUpstream(ctx, want, left); err != nil {
		return err
	}

	lacks := map[*sourceState]bool{}
	for len(left) > 0 {
		var delay time.Duration // until the next attempt; 0: no source is worth retrying
		sources := n.r.sourceSet.byResponseTime(int64(len(left)) * usualNode)
		sources = slices.DeleteFunc(sources, func(s *sourceState) bool { return lacks[s] })
		for i, s := range sources {
			if len(left) == 0 {
				break
			}
			var next *sourceState
			if i+1 < len(sources) {
				next = sources[i+1]
			}
			retryDelay, err := n.fetchFromSource(ctx, s, next, want, left)
			if err != nil {
				return err
			}
			lacks[s] = retryDelay == 0
			if n.r.sourceSet.worthWaitingFor(s) {
				delay = max(delay, retryDelay)
			}
		}

		if len(left) == 0 {
			return nil
		}
		if delay == 0 {
			return n.r.sourceSet.noSourceError(fmt.Sprintf("%d nodes", len(left)))
		}
		if err := backoff.Sleep(ctx, delay); err != nil {
			return err
		}
	}
	return nil
}

// fetchFromSource requests the nodes in left from s, and removes those that arrive. It returns the delay before a
// retry, or 0 if s has sent all that it has or is no longer usable. next is the source to try after s, or nil.
func (n *nodes) fetchFromSource(ctx context.Context, s, next *sourceState, want []chunk.ID, left missingNodes) (time.Duration, error) {
	var ids []chunk.ID
	for _, id := range want {
		if left[id] {
			ids = append(ids, id)
		}
	}

	r := n.r
	failures := r.sourceSet.failureCount(s)
	limit := (2*int64(len(ids)) + 1) * manifest.MaxNode
	r.countRequest(s, 1)
	defer r.countRequest(s, -1)
	ctx, end := r.sourceSet.contextFor(ctx, s)
	defer end()

	d := delivery{kind: pack.Nodes, sink: nodeSink{r, s, left}, each: n.keep}
	if s.peer != nil {
		d.stall = minPeerTimeout // give up on a peer early, since a complete source also has the nodes
	} else if r.sourceSet.hasAlternative(s) {
		d.stall = r.o.Stall() / earlyStallDivisor
	} else if next != nil {
		d.rival = next
	}
	failed, err := r.fetchFrom(ctx, s, ids, limit, d)

	if errors.Is(err, errGone) {
		return backoffBase, nil // the next refresh may bring another source
	}
	if err != nil {
		return 0, err
	}
	if failed == nil {
		r.sourceSet.succeeded(s)
		return 0, nil
	}

	delay := r.sourceSet.failed(s, failures, len(left) < len(ids), failed)
	r.retried(s, r.sourceSet.fault(s))
	if !r.sourceSet.usable(s) {
		return 0, nil
	}
	return delay, nil
}

// missingNodes is the set of nodes that have not arrived. It is not safe for concurrent use.
type missingNodes map[chunk.ID]bool

// nodeSink is the frameSink for tree nodes.
type nodeSink struct {
	r    *run
	from *sourceState
	left missingNodes
}

func (a nodeSink) wants(refs []chunk.Ref) bool {
	return slices.ContainsFunc(refs, func(ref chunk.Ref) bool { return a.left[ref.ID] })
}

func (a nodeSink) keep(refs []chunk.Ref, stored int, add func(lane uint64) error) error {
	if err := add(0); err != nil {
		return err
	}
	for _, ref := range refs {
		delete(a.left, ref.ID)
	}
	a.r.kept(a.from, pack.Nodes, int64(stored))
	return nil
}

func (n *nodes) keep(ref chunk.Ref, data []byte) {
	if _, ok := n.cache[ref.ID]; ok || len(data) > manifest.MaxNode {
		return
	}
	for n.size+len(data) > maxNodeCache {
		oldest := n.order[0]
		n.size -= len(n.cache[oldest])
		delete(n.cache, oldest)
		n.order = n.order[1:]
	}
	n.cache[ref.ID] = bytes.Clone(data)
	n.order = append(n.order, ref.ID)
	n.size += len(data)
}

// forget evicts nodes that have been processed.
func (n *nodes) forget(ids []chunk.ID) {
	for _, id := range ids {
		n.size -= len(n.cache[id])
		delete(n.cache, id)
	}
	n.order = slices.DeleteFunc(n.order, func(id chunk.ID) bool { return n.cache[id] == nil })
}
