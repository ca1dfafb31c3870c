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

// source is a node in another region from which this node downloads.
type source struct {
	open      int          // requests
	bytes     atomic.Int64 // total received
	seen      int64        // bytes at the last measurement
	rate      float64      // moving average in bytes per second; negative: not measured yet
	part      int          // of this node's inbound limits, in thousandths
	announced peer.Sharers // the last division sent to it, without the serial
}

const (
	measureInterval = 400 * time.Millisecond // minimum time between rate measurements
	// minSourcePart is the smallest part that a source gets, in thousandths, so that a slow one can speed up again.
	minSourcePart = 20
)

// Begin implements peer.Limiter.
func (s *Limiter) Begin(to gallery.NodeID) (n peer.Sharers, end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.sources[to]
	if x == nil {
		x = &source{rate: -1}
		s.sources[to] = x
		s.divideAmongSources()
		s.wake.Poke() // the other sources' parts have shrunk
	}
	x.open++
	return s.inform(x, s.division(x)), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		x.open--
	}
}

// inform records the division that is sent to a source, and returns it with the next serial. s.mu is held.
func (s *Limiter) inform(x *source, n peer.Sharers) peer.Sharers {
	x.announced = n
	s.serial++
	n.Serial = s.serial
	return n
}

// divideAmongSources divides this node's inbound limits equally, and gives what slow sources cannot use to the others.
// s.mu is held.
func (s *Limiter) divideAmongSources() {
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
	for x := range needs { // no source uses its whole part, so spread the remainder
		x.part += left / len(needs)
	}
}

// division returns a source's part of this node's inbound limits, as it is sent to the source. s.mu is held.
func (s *Limiter) division(x *source) peer.Sharers {
	share := max(1, s.allowance(regionIn))
	return peer.Sharers{Part: x.part, Nodes: (peer.Millionths + share - 1) / share, Share: share}.Valid()
}

// measure updates the rates of the sources, and removes idle sources.
func (s *Limiter) measure() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.o.Clock.Now()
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

// notifySources sends each source its part if that has changed and an inbound limit applies.
func (s *Limiter) notifySources(ctx context.Context) {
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

// markStale makes the next notifySources resend a source's part.
func (s *Limiter) markStale(id gallery.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.sources[id]; x != nil {
		x.announced = peer.Sharers{}
	}
}

// counting wraps body to count the bytes from a source.
func (s *Limiter) counting(from gallery.NodeID, body io.Reader) io.Reader {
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

func (c counter) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.n.Add(int64(n))
	return n, err
}
