// Package pace keeps concurrent transfers within nested bandwidth limits that can change at any time. It shares bandwidth
// by priority, and equally within a priority.
package pace

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// Pacer keeps flows within their limits. It is safe for concurrent use.
type Pacer struct {
	clock func() time.Duration
	table atomic.Pointer[table] // replaced under mu, never changed

	mu      sync.Mutex
	waiting []*Flow          // flows with a queued piece
	flows   map[string]*Flow // open flows, by id
	virtual [classes]float64 // virtual time of each class, for fair queueing
	timer   *time.Timer      // fires at the next grant; created on first use
	started func()           // called when an idle limit is used
	limits  map[Key]int64    // the argument of the last Set
}

// table is an immutable set of buckets.
type table struct{ buckets map[Key]*bucket }

// New returns a pacer without limits. clock must be monotonic; nil selects the process's clock.
func New(clock func() time.Duration) *Pacer {
	if clock == nil {
		base := time.Now()
		clock = func() time.Duration { return time.Since(base) }
	}
	p := &Pacer{clock: clock, flows: map[string]*Flow{}}
	p.table.Store(&table{})
	return p
}

// OnStart registers f to be called, without the pacer's lock, whenever an idle limit is used. f must not block. Call
// OnStart before opening the first flow.
func (p *Pacer) OnStart(f func()) { p.started = f }

// Set replaces all limits, in bytes per second, with immediate effect.
func (p *Pacer) Set(limits map[Key]int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if maps.Equal(p.limits, limits) {
		return
	}
	p.limits = maps.Clone(limits)
	now := p.clock()
	old := p.table.Load().buckets
	next := make(map[Key]*bucket, len(limits))
	for k, rate := range limits {
		b := old[k]
		if b == nil {
			b = &bucket{key: k, at: now, used: -idle}
		}
		b.fill(now)
		b.rate = float64(max(rate, 1))
		b.level = min(b.level, b.rate*burst.Seconds())
		next[k] = b
	}
	p.table.Store(&table{next})
	p.run()
}

// idle is how long a limit counts as active after its last use.
const idle = 2 * time.Second

// Use describes the traffic under one limit.
type Use struct {
	Sum    float64 // total bytes, including protocol overhead
	Active bool    // used within the last 2 seconds
	Waits  bool    // a flow under this limit is waiting, for it or for another limit
}

// Used returns the traffic under every limit. A limit for which a flow is waiting counts as active.
func (p *Pacer) Used() map[Key]Use {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := map[Key]Use{}
	now := p.clock()
	waits := map[*bucket]bool{}
	for _, f := range p.waiting {
		for _, b := range f.pathBuckets(p.table.Load()) {
			b.used = now
			waits[b] = true
		}
	}
	for k, b := range p.table.Load().buckets {
		out[k] = Use{b.sum, now-b.used < idle, waits[b]}
	}
	return out
}

// run grants all pieces that are ready, and sets the timer for the next one. p.mu is held.
func (p *Pacer) run() {
	for {
		now := p.clock()
		f, at := p.next(now)
		if f == nil {
			if len(p.waiting) > 0 {
				p.wake(at - now)
			}
			return
		}
		p.grant(f, now)
	}
}

// wake schedules a call of run after d, replacing an earlier one. p.mu is held.
func (p *Pacer) wake(d time.Duration) {
	if p.timer == nil {
		p.timer = time.AfterFunc(d, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.run()
		})
		return
	}
	p.timer.Reset(d)
}

// next returns the flow to serve now. If none is ready, it returns nil and the time at which one will be.
func (p *Pacer) next(now time.Duration) (best *Flow, at time.Duration) {
	t := p.table.Load()
	for _, b := range t.buckets {
		b.fill(now)
		b.waiting = [classes]int{}
	}
	for _, f := range p.waiting {
		for _, b := range f.pathBuckets(t) {
			b.waiting[f.class]++
		}
	}
	at = now + time.Hour
	var due bool
	for _, f := range p.waiting {
		readyAt := now
		for _, b := range f.pathBuckets(t) {
			readyAt = max(readyAt, b.readyAt(now))
		}
		if readyAt > now {
			at = min(at, readyAt)
			continue
		}
		if d := f.due(t); best == nil || d && !due || d == due && f.before(best, d) {
			best = f
			due = d
		}
	}
	return best, at
}

// grant charges and releases the first piece in a flow's queue.
func (p *Pacer) grant(f *Flow, now time.Duration) {
	w := f.queue[0]
	n := cost(w.n)
	for _, b := range f.pathBuckets(p.table.Load()) {
		b.take(n, f.class)
		b.used = now
	}
	start := max(f.virtual, p.virtual[f.class]-catchUp)
	f.virtual = start + n
	p.virtual[f.class] = max(p.virtual[f.class], start)
	f.drop(w)
	w.granted = true
	close(w.ready)
}

// catchUp limits, in bytes, how much a flow that was idle may send before the other flows of its class get their share again.
const catchUp = 4 * maxPiece
