package peer

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"loggia/gallery"
	"loggia/internal/ranged"
)

// The measures of reading past other nodes.
const (
	// respite is how long a store is left alone that cannot be read from here: most never can be, and one request finds that out.
	respite = 10 * time.Minute
	// maxStrikes in a row end the trust in a store that could be read before.
	maxStrikes = 3
	maxOrigins = 256
	connect    = 2 * time.Second
)

// past knows which nodes' stores can be read from here, past their nodes. It is safe for use by many goroutines.
type past struct {
	stores *ranged.Clients
	bytes  atomic.Int64 // that came so
	log    *slog.Logger

	mu sync.Mutex
	of map[gallery.NodeID]*ways
}

// ways is what is known of a node's store.
type ways struct {
	proven  bool // something came from there
	trying  bool // a request finds out whether something does
	strikes int  // failures since all came that a request was given links to
	until   time.Time
}

func newPast() *past {
	return &past{stores: &ranged.Clients{Options: ranged.Options{Agent: "loggia", Connect: connect}, Max: maxOrigins},
		log: slog.New(slog.DiscardHandler), of: map[gallery.NodeID]*ways{}}
}

// free says whether a request asks for links.
func (p *past) free(n gallery.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ready(n) != nil
}

// known says whether a node's store was read before, and is to be read.
func (p *past) known(n gallery.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ready(n)
	return w != nil && w.proven
}

// unknown says whether nobody knows yet if a node's store can be read.
func (p *past) unknown(n gallery.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.of[n]
	return w == nil || !w.proven && !time.Now().Before(w.until)
}

// begin says whether links are followed that a request got. Of a store that was not read yet one at a time does.
func (p *past) begin(n gallery.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ready(n)
	if w == nil {
		return false
	}
	w.trying = true
	return true
}

// ready returns the ways to a node's store where somebody may go there now. p.mu is held.
func (p *past) ready(n gallery.NodeID) *ways {
	w := p.of[n]
	if w == nil {
		w = &ways{}
		p.of[n] = w
	}
	if !w.proven && w.trying || time.Now().Before(w.until) {
		return nil
	}
	return w
}

// came notes a frame from a node's store.
func (p *past) came(n gallery.NodeID, bytes int) {
	p.bytes.Add(int64(bytes))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.of[n].proven = true
}

// end notes the end of a request that followed links: whether all came, or what went wrong with one.
func (p *past) end(n gallery.NodeID, all bool, failed error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.of[n]
	w.trying = false
	if all {
		w.strikes = 0
	}
	if failed == nil {
		return
	}
	if w.strikes++; !w.proven || w.strikes >= maxStrikes {
		*w = ways{until: time.Now().Add(respite)}
		p.log.Info("cannot read directly from the source region's store; reading through its node", "peer", n, "for", respite, "why", failed)
	}
}
