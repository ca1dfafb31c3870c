package replicate

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// maxOpen is how many pieces may be known and not fetched, some 200 bytes each: the survey waits then.
	maxOpen = 4 << 10
	// tickInterval is how often time alone changes what can be done.
	tickInterval = 100 * time.Millisecond
	// refreshEvery is how often the sources are asked for.
	refreshEvery = time.Second
)

// dispatcher decides who is asked for what. All its fields are of the one goroutine that runs it.
type dispatcher struct {
	r    *run
	plan *plan

	open          []*piece // not done, in the order of the disk
	planDone      bool     // no more will come
	requests      map[*request]bool
	peers         []*peer       // of good places
	usualDuration time.Duration // that a flight takes
	extraBytes    int64         // stored bytes that whole holders sent beside our share
	hastened      bool          // the target knows that little is left

	began     time.Time
	refreshed time.Time // when the sources were last asked for

	topology topology

	ended       chan requestResult
	pollResults chan pollResult
	work        sync.WaitGroup
}

func newDispatcher(r *run, p *plan) *dispatcher {
	return &dispatcher{r: r, plan: p, requests: map[*request]bool{}, began: r.sourceSet.now(), refreshed: r.sourceSet.now(),
		// Whatever is under way can end while the dispatcher does.
		ended: make(chan requestResult, 2*maxRequests), pollResults: make(chan pollResult)}
}

// run fetches what comes through found until that is closed and everything is there. Every goroutine that
// it began has ended when it returns.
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
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// nearEnd is how many stored bytes are left when the target is to hasten: a pack.
const nearEnd = 8 << 20

// hasten tells the target once that little is left, and all of it on its way.
func (d *dispatcher) hasten() {
	if !d.planDone || d.hastened {
		return
	}
	var left int64
	for _, p := range d.open {
		if left += p.stored; p.requests == 0 || left > nearEnd {
			return
		}
	}
	d.hastened = true
	d.r.target.Hasten()
}

// drainTimeout is how long a flight that has brought everything may take to say so, which leaves its connection usable.
const drainTimeout = 250 * time.Millisecond

// drain waits a moment for the flights that have nothing more to bring.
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

// end calls back what is under way and waits for it.
func (d *dispatcher) end(cancel context.CancelFunc) {
	cancel()
	d.work.Wait()
	for f := range d.requests {
		d.r.asked(f.from, -1)
	}
}

// refreshIfDue asks for the sources, now and then.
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

// updatePeers listens to the current members, and finds those that do their share.
func (d *dispatcher) updatePeers(ctx context.Context) {
	d.peers = d.peers[:0]
	for _, s := range d.r.sourceSet.list() {
		if s.peer == nil {
			continue
		}
		d.updateListener(ctx, s)
		if d.r.sourceSet.good(s) && d.healthy(s.peer) {
			d.peers = append(d.peers, s.peer)
		}
	}
	d.checkUpstream()
}

// finish ends pieces: they are told of, and what else is under way for them is called back.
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

// lostRace returns the flight that has brought the last of what this one was for; nil: there is none, or it was this one. The pieces have
// just been done.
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

// checkStuck fails where a piece waits that nobody can serve: at once where there are only whole holders, after a while
// where a member may still come to have it.
func (d *dispatcher) checkStuck() error {
	complete, peer := false, false
	for _, s := range d.r.sourceSet.list() {
		if d.r.sourceSet.good(s) {
			complete = complete || s.peer == nil && d.r.sourceSet.trusted(s)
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

// served says whether somebody good has a piece.
func (d *dispatcher) served(p *piece) bool {
	for _, s := range d.r.sourceSet.list() {
		if d.r.sourceSet.good(s) && d.serves(s, p) {
			return true
		}
	}
	return false
}

// A member that turns out to lack what it announced is asked again for that after doubt, and maxDoubts times in all.
const (
	missRetryDelay = 5 * time.Second
	maxMisses      = 3
)

// serves says whether a source can be asked for a piece, as far as we know.
func (d *dispatcher) serves(s *sourceState, p *piece) bool {
	l := p.misses[s]
	if s.peer == nil {
		return l.times == 0
	}
	return s.peer.live() && s.peer.has(p.Piece) &&
		(l.times == 0 || l.times < maxMisses && d.r.sourceSet.now().Sub(l.since) > missRetryDelay)
}
