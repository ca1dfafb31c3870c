package replicate

import (
	"context"
	"sync/atomic"
	"time"

	"loggia/internal/backoff"
)

// Timeouts for peers. The peer timeout grows with the usual duration of a request.
const (
	minPeerTimeout = 8 * time.Second
	maxPeerTimeout = time.Minute

	maxFailedPolls = 2           // consecutive failures after which a peer counts as unreachable
	pollRetryDelay = time.Second // after a failed poll
	pollTimeout    = 15 * time.Second
)

// peer is the known state of another region that is replicating the same disk. The dispatcher owns it.
type peer struct {
	Member
	have          map[int64]uint32 // bit mask of its pieces, by span
	lastAnnounced time.Time        // when it last announced a new piece
	failedPolls   int              // consecutive
	own           int              // its designated pieces announced after the first announcement; gives its rate
	from          time.Time        // time of the first announcement

	stopListening context.CancelFunc // nil while it is not polled
	responded     bool               // a poll has succeeded since polling began
	serving       atomic.Bool        // its run has begun, so it may have tree nodes; read by the manifest diff
}

func newPeer(m Member, now time.Time) *peer {
	return &peer{Member: m, have: map[int64]uint32{}, lastAnnounced: now}
}

func (m *peer) has(p Piece) bool { return m.have[p.Span]&(1<<p.Group) != 0 }

// live reports whether the peer responds to polls.
func (m *peer) live() bool { return m.failedPolls < maxFailedPolls }

// pollResult is the outcome of one poll for announcements.
type pollResult struct {
	from  *sourceState
	fresh bool // the epoch changed, so earlier announcements are invalid
	have  Have
	err   error
}

// updateListener starts polling a peer when it joins the sources, and stops when it leaves them.
func (d *dispatcher) updateListener(ctx context.Context, s *sourceState) {
	switch m := s.peer; {
	case s.gone && m.stopListening != nil:
		m.stopListening()
		m.stopListening = nil
		m.responded = false
		m.serving.Store(false)
		m.have = map[int64]uint32{}
	case !s.gone && m.stopListening == nil:
		m.failedPolls, m.lastAnnounced = 0, d.r.sourceSet.now()
		ctx, m.stopListening = context.WithCancel(ctx)
		d.work.Go(func() { d.listen(ctx, s) })
	}
}

// listen polls a peer for announcements until ctx ends.
func (d *dispatcher) listen(ctx context.Context, s *sourceState) {
	var mark Mark
	for ctx.Err() == nil {
		pollCtx, cancel := context.WithTimeout(ctx, pollTimeout)
		h, err := s.peer.Have(pollCtx, mark)
		cancel()
		fresh := err == nil && h.Epoch != mark.Epoch
		if err == nil {
			mark = h.Mark
		}
		select {
		case d.pollResults <- pollResult{s, fresh, h, err}:
		case <-ctx.Done():
			return
		}
		if err != nil {
			_ = backoff.Sleep(ctx, pollRetryDelay)
		}
	}
}

// handlePoll records the outcome of a poll.
func (d *dispatcher) handlePoll(h pollResult) {
	m := h.from.peer
	if m.stopListening == nil {
		return
	}

	if h.err != nil {
		m.failedPolls++
		if m.failedPolls == maxFailedPolls {
			d.cancelRequestsTo(h.from)
		}
		return
	}

	m.failedPolls = 0
	m.responded = true
	m.serving.Store(h.have.Epoch != 0)
	now := d.r.sourceSet.now()
	if h.fresh {
		d.r.sourceSet.resetFailures(h.from)
		clear(m.have)
		m.own = 0
		m.from = now
	}

	hasNew := false
	for _, s := range h.have.Spans {
		was := m.have[s.Span]
		if was|s.Mask == was || was == 0 && len(m.have) >= maxPeerSpans {
			continue
		}
		m.have[s.Span] = was | s.Mask
		hasNew = true
		if !h.fresh {
			m.own += d.owned(m, s.Span, s.Mask&^was)
		}
	}

	if hasNew {
		m.lastAnnounced = now
	}
}

// maxPeerSpans limits the spans that a peer may announce. It corresponds to a disk of 64 TiB.
const maxPeerSpans = 1 << 20

// owned counts the pieces in mask whose designee is m.
func (d *dispatcher) owned(m *peer, span int64, mask uint32) (n int) {
	for g := range uint8(maxGroups) {
		if mask&(1<<g) != 0 && d.designee(Piece{span, g}, nil) == m {
			n++
		}
	}
	return n
}

// cancelRequestsTo cancels the requests to an unreachable peer, so that other sources take over its pieces.
func (d *dispatcher) cancelRequestsTo(s *sourceState) {
	for f := range d.requests {
		if f.from == s {
			f.cancel(errGone)
		}
	}
}

// peerTimeout returns how long to wait for a peer to make progress.
func (d *dispatcher) peerTimeout() time.Duration {
	return min(maxPeerTimeout, max(minPeerTimeout, 3*d.usualDuration))
}

// healthy reports whether a peer is reachable and has announced a piece within the peer timeout.
func (d *dispatcher) healthy(m *peer) bool {
	return m.live() && d.r.sourceSet.now().Sub(m.lastAnnounced) <= d.peerTimeout()
}

// designee returns the healthy peer that is responsible for downloading a piece from a complete source, or nil if this
// region is. It ignores the peer except, which may be nil.
func (d *dispatcher) designee(p Piece, except *peer) *peer {
	if d.topology.outer() {
		return nil // upstream regions do not divide the work with their followers
	}
	var who *peer
	best := weight(d.r.o.Region, d.r.o.Disk.Root, p)
	for _, m := range d.peers {
		if m == except {
			continue
		}
		if w := weight(m.Region(), d.r.o.Disk.Root, p); w > best {
			who = m
			best = w
		}
	}
	return who
}

// isLate reports whether a peer, at its rate so far, needs more than 2 peer timeouts for the pieces that it has left.
// This region then takes some of them over.
func (d *dispatcher) isLate(m *peer, left int) bool {
	took := d.r.sourceSet.now().Sub(m.from)
	if m.own == 0 {
		return took > d.peerTimeout()
	}
	return time.Duration(float64(left)*float64(took)/float64(m.own)) > 2*d.peerTimeout()
}
