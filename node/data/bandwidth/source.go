package bandwidth

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
)

// source is a node of another region that this one takes something from.
type source struct {
	open      int          // requests
	bytes     atomic.Int64 // that came
	seen      int64        // of these, when the rate was last taken
	rate      float64      // bytes per second, averaged over some seconds; negative: not known yet
	part      int          // of this node's limits, in thousandths
	announced peer.Sharers // what it knows of that, without a serial
}

const (
	measureInterval = 400 * time.Millisecond // between two measurements of rates, at least
	// minSourcePart is what a source has of this node's limits, however little came from it, in thousandths: so it can show what it can do.
	minSourcePart = 20
)

// Begin implements peer.Steering.
func (s *Steering) Begin(to gallery.NodeID) (n peer.Sharers, end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.sources[to]
	if x == nil {
		x = &source{rate: -1}
		s.sources[to] = x
		s.divideAmongSources()
		s.wake() // the parts of the others are smaller now
	}
	x.open++
	return s.inform(x, s.division(x)), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		x.open--
	}
}

// inform notes what a source is told, and returns it with the next serial; mu is held.
func (s *Steering) inform(x *source, n peer.Sharers) peer.Sharers {
	x.announced = n
	s.serial++
	n.Serial = s.serial
	return n
}

// divideAmongSources divides this node's limits among its sources: equally, but for what one that is slow, or far, cannot use. mu is held.
func (s *Steering) divideAmongSources() {
	needs := map[*source]int{}
	for _, x := range s.sources {
		needs[x] = peer.Whole
		if used := x.rate / float64(max(1, s.inflow)) * peer.Whole; x.rate >= 0 && used < saturation*float64(x.announced.Part) {
			needs[x] = max(minSourcePart, int(headroom*used))
		}
	}
	left := peer.Whole
	for x, n := range maxMinShare(peer.Whole, needs) {
		x.part = n
		left -= n
	}
	for x := range needs { // nobody uses all that it has: the limit is not what holds them up
		x.part += left / len(needs)
	}
}

// division is how this node's limits are divided, as a source is told; mu is held.
func (s *Steering) division(x *source) peer.Sharers {
	share := max(1, s.allowance(regionIn))
	return peer.Sharers{Part: x.part, Nodes: (peer.Millionths + share - 1) / share, Share: share}.Valid()
}

// measure takes the rates of sources, and forgets those that are not asked any more.
func (s *Steering) measure() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.o.Now()
	dt := now.Sub(s.counted)
	if dt < measureInterval && dt >= 0 {
		return
	}
	s.counted = now
	for id, x := range s.sources {
		n := x.bytes.Load()
		rate := float64(n-x.seen) / max(dt, measureInterval).Seconds()
		x.seen = n
		switch {
		case x.open == 0 && rate == 0:
			delete(s.sources, id)
		case x.rate < 0 && rate > 0:
			x.rate = rate
		case x.rate >= 0:
			x.rate = (x.rate + rate) / 2
		}
	}
	s.divideAmongSources()
}

// notifySources says to sources whose part has changed what it is now, where anything that arrives here is limited.
func (s *Steering) notifySources(ctx context.Context) {
	s.mu.Lock()
	news := map[gallery.NodeID]peer.Sharers{}
	for id, x := range s.sources {
		if now := s.division(x); s.inflow > 0 && x.open > 0 && now != x.announced {
			news[id] = s.inform(x, now)
		}
	}
	s.mu.Unlock()
	var work sync.WaitGroup
	for id, n := range news {
		work.Go(func() {
			if _, err := s.o.Peers.Shares(ctx, id, peer.Shares{Sharers: &n}); err != nil {
				s.o.Log.Debug("failed to send a source its bandwidth share", "peer", id, "error", err)
				s.markStale(id)
			}
		})
	}
	work.Wait()
}

// markStale makes a source be told again.
func (s *Steering) markStale(id gallery.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.sources[id]; x != nil {
		x.announced = peer.Sharers{}
	}
}

// counting counts what comes from a source.
func (s *Steering) counting(from gallery.NodeID, body io.Reader) io.Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.sources[from]; x != nil {
		return counter{body, &x.bytes}
	}
	return body
}

type counter struct {
	io.Reader
	n *atomic.Int64
}

// Read implements io.Reader.
func (c counter) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.n.Add(int64(n))
	return n, err
}
