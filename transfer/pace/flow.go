package pace

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Flow is one transfer under a set of limits, shared by all its streams. It is safe for concurrent use.
type Flow struct {
	p     *Pacer
	id    string
	class Class
	path  []Key
	route atomic.Pointer[route]
	slots chan struct{} // one entry per stream admitted by Enter

	// Guarded by the pacer's lock.
	users   int
	queue   []*waiter
	virtual float64 // virtual time for fair queueing, in bytes
}

// route caches the buckets on a flow's path. It is valid until Set replaces the table.
type route struct {
	of      *table
	buckets []*bucket
}

// waiter is a piece, a request for n bytes, that waits for the scheduler. ready is closed when it is granted.
type waiter struct {
	n       int
	ready   chan struct{}
	granted bool
}

// Flow opens a flow, which the caller must close. Calls with the same name, class and path return the same flow. Flows of
// one class share a limit equally, regardless of their number of streams.
func (p *Pacer) Flow(name string, class Class, path ...Key) *Flow {
	var id strings.Builder
	id.WriteString(name + "\x00" + class.String())
	for _, k := range path {
		id.WriteString("\x00" + string(k))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.flows[id.String()]
	if f == nil {
		f = &Flow{
			p:       p,
			id:      id.String(),
			class:   min(class, High),
			path:    slices.Clone(path),
			slots:   make(chan struct{}, maxSlowStreams),
			virtual: p.virtual[min(class, High)],
		}
		p.flows[f.id] = f
	}
	f.users++
	return f
}

// Close releases the flow. It does not cancel pending waits.
func (f *Flow) Close() {
	f.p.mu.Lock()
	defer f.p.mu.Unlock()
	f.users--
	if f.users == 0 {
		delete(f.p.flows, f.id)
	}
}

// pathBuckets returns the distinct buckets on the flow's path. Keys that have no limit in t are left out.
func (f *Flow) pathBuckets(t *table) []*bucket {
	if r := f.route.Load(); r != nil && r.of == t {
		return r.buckets
	}
	r := &route{of: t}
	for _, k := range f.path {
		if b := t.buckets[k]; b != nil && !slices.Contains(r.buckets, b) {
			r.buckets = append(r.buckets, b)
		}
	}
	f.route.Store(r)
	return r.buckets
}

// Flows request bandwidth in pieces of minPiece to maxPiece bytes. A piece takes about pieceTime at the flow's lowest
// limit. That is long enough for other flows to queue up, so that the scheduler has a choice, and short enough for a
// smooth transfer.
const (
	minPiece  = 4 << 10
	maxPiece  = 64 << 10
	pieceTime = 5 * time.Millisecond
)

// piece returns how many bytes to request at once, or 0 if there is no limit.
func (f *Flow) piece() int {
	buckets := f.pathBuckets(f.p.table.Load())
	if len(buckets) == 0 {
		return 0
	}
	f.p.mu.Lock()
	defer f.p.mu.Unlock()
	n := float64(maxPiece)
	for _, b := range buckets {
		n = min(n, b.rate*pieceTime.Seconds())
	}
	return max(minPiece, int(n))
}

// Wait blocks until n bytes may be transferred, requesting at most maxPiece at a time. If ctx ends, it returns the
// context's error and the pending piece is not charged.
func (f *Flow) Wait(ctx context.Context, n int) error {
	if len(f.pathBuckets(f.p.table.Load())) == 0 {
		return nil
	}
	for n > 0 {
		piece := min(n, maxPiece)
		if err := f.wait(ctx, piece); err != nil {
			return err
		}
		n -= piece
	}
	return nil
}

func (f *Flow) wait(ctx context.Context, n int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	w := &waiter{n: n, ready: make(chan struct{})}
	if f.enqueue(w) && f.p.started != nil {
		f.p.started()
	}
	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
	}
	f.p.mu.Lock()
	defer f.p.mu.Unlock()
	if w.granted {
		return nil
	}
	f.drop(w)
	f.p.run()
	return ctx.Err()
}

// enqueue queues a piece and runs the scheduler. It reports whether the piece uses a limit that was idle.
func (f *Flow) enqueue(w *waiter) (fresh bool) {
	f.p.mu.Lock()
	defer f.p.mu.Unlock()
	now := f.p.clock()
	for _, b := range f.pathBuckets(f.p.table.Load()) {
		fresh = fresh || now-b.used >= idle
		b.used = now
	}
	f.queue = append(f.queue, w)
	if len(f.queue) == 1 {
		f.p.waiting = append(f.p.waiting, f)
	}
	f.p.run()
	return fresh
}

// drop removes a piece from the queue. The pacer's lock is held.
func (f *Flow) drop(w *waiter) {
	f.queue = slices.DeleteFunc(f.queue, func(o *waiter) bool { return o == w })
	if len(f.queue) == 0 {
		f.p.waiting = slices.DeleteFunc(f.p.waiting, func(o *Flow) bool { return o == f })
	}
}

// due reports whether the flow may go ahead of higher classes: one of them waits for a bucket on its path, and it has
// enough credit in every such bucket.
func (f *Flow) due(t *table) bool {
	behind := false
	for _, b := range f.pathBuckets(t) {
		if !b.higherWaiting(f.class) {
			continue
		}
		if b.credit[f.class] < cost(f.queue[0].n) {
			return false
		}
		behind = true
	}
	return behind
}

// before reports whether f is served before o, another ready flow. The higher class goes first, or the lower one if
// both flows are due. Within a class, the flow that has received fewer bytes goes first.
func (f *Flow) before(o *Flow, due bool) bool {
	if f.class != o.class {
		return (f.class > o.class) != due
	}
	return f.virtual < o.virtual
}

// Limited reports whether there is a limit on the flow's path.
func (f *Flow) Limited() bool { return len(f.pathBuckets(f.p.table.Load())) > 0 }

// Rate returns the smallest limit on the flow's path in bytes per second, or 0 if there is none.
func (f *Flow) Rate() int64 {
	buckets := f.pathBuckets(f.p.table.Load())
	if len(buckets) == 0 {
		return 0
	}
	f.p.mu.Lock()
	defer f.p.mu.Unlock()
	least := buckets[0].rate
	for _, b := range buckets[1:] {
		least = min(least, b.rate)
	}
	return int64(least)
}

// At or below slowRate, streams hold their memory for a long time, so a flow may have only maxSlowStreams at once.
const (
	maxSlowStreams = 2
	slowRate       = 4 << 20 // bytes per second
)

// Enter acquires one of the flow's stream slots if its lowest limit is at most 4 MiB/s. Call it before opening a stream
// that holds memory, and call leave afterwards. Each flow has its own slots, because shared slots would be granted in
// arrival order, ignoring priority and fairness.
func (f *Flow) Enter(ctx context.Context) (leave func(), err error) {
	if r := f.Rate(); r == 0 || r > slowRate {
		return func() {}, nil
	}
	select {
	case f.slots <- struct{}{}:
		return func() { <-f.slots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
