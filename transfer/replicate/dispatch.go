package replicate

import (
	"context"
	"slices"
	"sync"
	"time"

	"loggia/internal/inflight"
)

const (
	// maxOpen limits the pieces that are planned but not downloaded, about 200 bytes each. At the limit the manifest diff
	// waits.
	maxOpen = 4 << 10
	// tickInterval is how often the dispatcher checks its timeouts.
	tickInterval = 100 * time.Millisecond
	// refreshEvery is the interval between calls of Options.Refresh.
	refreshEvery = time.Second
)

// dispatcher decides which pieces to request from which source. Only the goroutine that runs it uses its fields.
type dispatcher struct {
	r    *run
	plan *plan

	open          []*piece // unfinished pieces, in disk order
	planDone      bool     // the manifest diff has sent all pieces
	requests      map[*request]bool
	peers         []*peer       // healthy peers
	usualDuration time.Duration // moving average of the duration of successful requests
	extraBytes    int64         // stored bytes requested from complete sources beyond this region's share
	hastened      bool          // Target.Hasten was called

	began     time.Time
	refreshed time.Time // last call of Options.Refresh

	topology topology

	ended       chan requestResult
	pollResults chan pollResult
	work        sync.WaitGroup
}

func newDispatcher(r *run, p *plan) *dispatcher {
	return &dispatcher{
		r:         r,
		plan:      p,
		requests:  map[*request]bool{},
		began:     r.sourceSet.now(),
		refreshed: r.sourceSet.now(),
		// The buffer lets all requests report their results while the dispatcher shuts down.
		ended:       make(chan requestResult, 2*inflight.Max),
		pollResults: make(chan pollResult),
	}
}

// run downloads the pieces from found until the channel is closed and all have arrived. It waits for its goroutines
// before it returns.
func (d *dispatcher) run(ctx context.Context, found <-chan []*piece) error {
	ctx, cancel := context.WithCancel(ctx)
	defer d.end(cancel)
	tick := time.NewTicker(tickInterval)
	defer tick.Stop()

	for {
		if err := d.launch(ctx); err != nil {
			return err
		}
		if d.planDone && len(d.open) == 0 {
			return d.drain()
		}
		d.hasten()
		if err := d.checkStuck(); err != nil {
			return err
		}

		in := found
		if len(d.open) >= maxOpen {
			in = nil
		}
		select {
		case pieces, ok := <-in:
			if !ok {
				d.planDone, found = true, nil
			}
			d.open = append(d.open, pieces...)
		case l := <-d.ended:
			if err := d.handleResult(l); err != nil {
				return err
			}
		case h := <-d.pollResults:
			d.handlePoll(h)
		case <-d.r.wants.completed:
			d.collectPieces()
		case <-tick.C:
			d.refreshIfDue()
			d.shed()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// nearEnd is the number of remaining stored bytes at which Target.Hasten is called: one pack.
const nearEnd = 8 << 20

// hasten calls Target.Hasten once, when at most nearEnd bytes remain and all of them are in flight.
func (d *dispatcher) hasten() {
	if !d.planDone || d.hastened {
		return
	}
	var left int64
	for _, p := range d.open {
		left += p.stored
		if p.requests == 0 || left > nearEnd {
			return
		}
	}
	d.hastened = true
	d.r.target.Hasten()
}

// drainTimeout is how long a request may take to end after its last frame. Canceling it would close its connection.
const drainTimeout = 250 * time.Millisecond

// drain waits up to drainTimeout for the remaining requests to end.
func (d *dispatcher) drain() error {
	t := time.NewTimer(drainTimeout)
	defer t.Stop()
	for len(d.requests) > 0 {
		select {
		case l := <-d.ended:
			if err := d.handleResult(l); err != nil {
				return err
			}
		case <-t.C:
			return nil
		}
	}
	return nil
}

// end cancels all requests and waits for them.
func (d *dispatcher) end(cancel context.CancelFunc) {
	cancel()
	d.work.Wait()
	for f := range d.requests {
		d.r.countRequest(f.from, -1)
	}
}

// refreshIfDue calls Options.Refresh every refreshEvery, or on every tick while the swarm's core is forming.
func (d *dispatcher) refreshIfDue() {
	if now := d.r.sourceSet.now(); d.r.o.Refresh != nil && (now.Sub(d.refreshed) >= refreshEvery || d.topology.forming) {
		d.refreshed = now
		d.refresh(d.r.o.Refresh())
	}
}

func (d *dispatcher) refresh(sources []Source) {
	d.r.sourceSet.refresh(d.selectSources(sources))
	d.markUpstream()
	for f := range d.requests {
		if d.r.sourceSet.removed(f.from) {
			f.cancel(errGone)
		}
	}
}

// updatePeers starts and stops polling as peers come and go, and rebuilds the list of healthy peers.
func (d *dispatcher) updatePeers(ctx context.Context) {
	d.peers = d.peers[:0]
	for _, s := range d.r.sourceSet.list() {
		if s.peer == nil {
			continue
		}
		d.updateListener(ctx, s)
		if d.r.sourceSet.usable(s) && d.healthy(s.peer) {
			d.peers = append(d.peers, s.peer)
		}
	}
	d.checkUpstream()
}

// finish marks pieces as done, announces them to peers, and cancels the requests that have become redundant.
func (d *dispatcher) finish(pieces ...*piece) {
	if len(pieces) == 0 {
		return
	}
	for _, p := range pieces {
		p.done = true
		d.plan.drop(p)
		d.r.o.Share.add(p.Span, 1<<p.Group)
	}
	kept := d.open[:0]
	for _, p := range d.open {
		if !p.done {
			kept = append(kept, p)
		}
	}
	clear(d.open[len(kept):])
	d.open = kept
	for f := range d.requests {
		if by := f.lostRace(pieces); by != nil && by.from == f.from {
			f.cancel(errDuplicate)
		} else if by != nil {
			f.cancel(errSlow)
		}
	}
}

// lostRace returns the request that made f redundant by completing its last piece, which is among just, the pieces that
// were just finished. It returns nil if f still has unfinished pieces, or completed one of just itself.
func (f *request) lostRace(just []*piece) (by *request) {
	for _, p := range f.pieces {
		if !p.done {
			return nil
		}
		if slices.Contains(just, p) {
			if p.by == f {
				return nil
			}
			by = p.by
		}
	}
	return by
}

// checkStuck returns an error if no source can supply an open piece. If there is a live peer, which may still get the
// piece, it first waits for 3 peer timeouts.
func (d *dispatcher) checkStuck() error {
	complete := false
	peer := false
	for _, s := range d.r.sourceSet.list() {
		if d.r.sourceSet.usable(s) {
			complete = complete || s.peer == nil && d.r.sourceSet.worthWaitingFor(s)
			peer = peer || s.peer != nil && s.peer.live()
		}
	}
	if !complete && (!peer || d.r.idleTime() > 3*d.peerTimeout()) {
		return d.r.sourceSet.noSourceError("all sources failed")
	}
	now := d.r.sourceSet.now()
	for _, p := range d.open {
		switch {
		case p.requests > 0 || complete && len(p.misses) == 0 || d.served(p):
			p.unservedSince = time.Time{}
			continue
		case p.unservedSince.IsZero():
			p.unservedSince = now
		}
		if !peer || now.Sub(p.unservedSince) >= 3*d.peerTimeout() {
			return d.r.sourceSet.noSourceError(p.String())
		}
	}
	return nil
}

// served reports whether any usable source is expected to have the piece.
func (d *dispatcher) served(p *piece) bool {
	for _, s := range d.r.sourceSet.list() {
		if d.r.sourceSet.usable(s) && d.serves(s, p) {
			return true
		}
	}
	return false
}

// A peer that lacks a piece that it announced gets another request for it after missRetryDelay, up to maxMisses in
// total. A complete source gets no second request.
const (
	missRetryDelay = 5 * time.Second
	maxMisses      = 3
)

// serves reports whether s is expected to have the piece.
func (d *dispatcher) serves(s *sourceState, p *piece) bool {
	l := p.misses[s]
	if s.peer == nil {
		return l.times == 0
	}
	return s.peer.live() && s.peer.has(p.Piece) &&
		(l.times == 0 || l.times < maxMisses && d.r.sourceSet.now().Sub(l.since) > missRetryDelay)
}
