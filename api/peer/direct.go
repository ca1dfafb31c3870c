package peer

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/inflight"
	"loggia/internal/ranged"
)

// Parameters of direct reads from other regions' stores.
const (
	// directCooldown is how long an unreachable store is not tried again. Most such stores are never reachable, and one
	// failed request shows that.
	directCooldown = 10 * time.Minute
	// maxFailures consecutive failures start the cooldown of a store that was reachable before.
	maxFailures = 3
	maxOrigins  = 256
	connect     = 2 * time.Second
)

// directReads tracks which nodes' stores can be read directly from here. It is safe for concurrent use.
type directReads struct {
	stores *ranged.Clients
	bytes  atomic.Int64 // read directly so far
	log    *slog.Logger

	mu sync.Mutex
	of map[gallery.NodeID]*storeAccess
}

// storeAccess is what is known about direct reads from one node's store.
type storeAccess struct {
	proven   bool // a frame has been read from it
	trying   bool // a request is testing it
	failures int  // failures since the last request that read all its ranges
	until    time.Time
	link     *inflight.Path // sizes the readers of long responses; nil before the first
}

func newDirectReads() *directReads {
	return &directReads{
		stores: &ranged.Clients{Options: ranged.Options{Agent: "loggia", Connect: connect}, Max: maxOrigins},
		log:    slog.New(slog.DiscardHandler),
		of:     map[gallery.NodeID]*storeAccess{},
	}
}

// allowed reports whether a request should ask a node for presigned URLs.
func (p *directReads) allowed(n gallery.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ready(n) != nil
}

// known reports whether a node's store has been read before and is not in its cooldown.
func (p *directReads) known(n gallery.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ready(n)
	return w != nil && w.proven
}

// unknown reports whether it is still unknown if a node's store can be read.
func (p *directReads) unknown(n gallery.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.of[n]
	return w == nil || !w.proven && !time.Now().Before(w.until)
}

// begin reports whether a request may use its presigned URLs. Only one request at a time may test a new store.
func (p *directReads) begin(n gallery.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ready(n)
	if w == nil {
		return false
	}
	w.trying = true
	return true
}

// ready returns the state of a node's store if it may be read now, and otherwise nil. p.mu is held.
func (p *directReads) ready(n gallery.NodeID) *storeAccess {
	w := p.of[n]
	if w == nil {
		w = &storeAccess{}
		p.of[n] = w
	}
	if !w.proven && w.trying || time.Now().Before(w.until) {
		return nil
	}
	return w
}

// link returns the link to the store of a node for which begin has been called.
func (p *directReads) link(n gallery.NodeID, b *budget.Budget, floor int) *inflight.Path {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.of[n]
	if w.link == nil {
		w.link = b.NewPath(floor)
	}
	return w.link
}

// received records a frame from a node's store.
func (p *directReads) received(n gallery.NodeID, bytes int) {
	p.bytes.Add(int64(bytes))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.of[n].proven = true
}

// end records the outcome of a request's direct reads: whether all ranges were read, or the store's error.
func (p *directReads) end(n gallery.NodeID, all bool, failed error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.of[n]
	w.trying = false
	if all {
		w.failures = 0
	}
	if failed == nil {
		return
	}
	w.failures++
	if !w.proven || w.failures >= maxFailures {
		*w = storeAccess{until: time.Now().Add(directCooldown)}
		p.log.Info("cannot read directly from the source region's store; reading through its node",
			"peer", n, "for", directCooldown, "why", failed)
	}
}
