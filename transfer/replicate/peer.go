package replicate

import (
	"context"
	"sync/atomic"
	"time"
)

// The patience with members. Where flights take long, it grows with them.
const (
	minPeerTimeout = 8 * time.Second
	maxPeerTimeout = time.Minute

	maxFailedPolls = 2           // questions in a row that a member does not answer, and it counts as dead
	pollRetryDelay = time.Second // after a question that failed
	pollTimeout    = 15 * time.Second
)

// peer is a region that makes the same copy: what we know of it. It belongs to the dispatcher.
type peer struct {
	Member
	have          map[int64]uint32 // pieces, by span
	lastAnnounced time.Time        // when it last announced something
	failedPolls   int              // questions in a row that failed
	own           int              // pieces gained of which it is the designee, the first announcement aside
	from          time.Time        // of the first announcement

	stopListening context.CancelFunc // nil while nothing listens
	answered      bool               // since listening began
	serving       atomic.Bool        // its run has begun; the survey reads this
}

func newPeer(m Member, now time.Time) *peer {
	return &peer{Member: m, have: map[int64]uint32{}, lastAnnounced: now}
}

func (m *peer) has(p Piece) bool { return m.have[p.Span]&(1<<p.Group) != 0 }

// live says whether it answers.
func (m *peer) live() bool { return m.failedPolls < maxFailedPolls }

// pollResult is the answer to one question.
type pollResult struct {
	from  *sourceState
	fresh bool // all heard before is void
	have  Have
	err   error
}

// updateListener listens to a member for as long as it is among the sources.
func (d *dispatcher) updateListener(ctx context.Context, s *sourceState) {
	switch m := s.peer; {
	case s.gone && m.stopListening != nil:
		m.stopListening()
		m.stopListening, m.answered = nil, false
		m.serving.Store(false)
		m.have = map[int64]uint32{}
	case !s.gone && m.stopListening == nil:
		m.failedPolls, m.lastAnnounced = 0, d.r.sourceSet.now()
		ctx, m.stopListening = context.WithCancel(ctx)
		d.work.Go(func() { d.listen(ctx, s) })
	}
}

// listen asks a member for its pieces until ctx ends.
func (d *dispatcher) listen(ctx context.Context, s *sourceState) {
	var mark Mark
	for ctx.Err() == nil {
		asked, cancel := context.WithTimeout(ctx, pollTimeout)
		h, err := s.peer.Have(asked, mark)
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
			pause(ctx, nil, pollRetryDelay)
		}
	}
}

// handlePoll takes an answer in.
func (d *dispatcher) handlePoll(h pollResult) {
	m := h.from.peer
	if m.stopListening == nil {
		return
	}
	if h.err != nil {
		if m.failedPolls++; m.failedPolls == maxFailedPolls {
			d.leave(h.from)
		}
		return
	}
	m.failedPolls, m.answered = 0, true
	m.serving.Store(h.have.Epoch != 0)
	now := d.r.sourceSet.now()
	if h.fresh {
		d.r.sourceSet.resetFailures(h.from)
		clear(m.have)
		m.own, m.from = 0, now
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

// maxPeerSpans bounds what a member may announce: a disk of 64 TiB.
const maxPeerSpans = 1 << 20

// owned counts the pieces that a member is the designee of.
func (d *dispatcher) owned(m *peer, span int64, mask uint32) (n int) {
	for g := range uint8(maxGroups) {
		if mask&(1<<g) != 0 && d.designee(Piece{span, g}, nil) == m {
			n++
		}
	}
	return n
}

// leave ends the flights to a member that does not answer: others do their work.
func (d *dispatcher) leave(s *sourceState) {
	for f := range d.requests {
		if f.from == s {
			f.cancel(errGone)
		}
	}
}

// peerTimeout is how long to wait for what a member is to do.
func (d *dispatcher) peerTimeout() time.Duration {
	return min(maxPeerTimeout, max(minPeerTimeout, 3*d.usualDuration))
}

// healthy says whether a member does its share.
func (d *dispatcher) healthy(m *peer) bool {
	return m.live() && d.r.sourceSet.now().Sub(m.lastAnnounced) <= d.peerTimeout()
}

// designee is the fit member that is to fetch a piece from a whole holder; nil: we are. but is left out.
func (d *dispatcher) designee(p Piece, but *peer) *peer {
	if d.topology.outer() {
		return nil // its upstream regions have no share to fetch for it
	}
	var who *peer
	best := weight(d.r.o.Region, d.r.o.Disk.Root, p)
	for _, m := range d.peers {
		if m == but {
			continue
		}
		if w := weight(m.Region(), d.r.o.Disk.Root, p); w > best {
			who, best = m, w
		}
	}
	return who
}

// late says whether a member will come to its pieces so late that it is worth while to help it.
func (d *dispatcher) late(m *peer, left int) bool {
	took := d.r.sourceSet.now().Sub(m.from)
	if m.own == 0 {
		return took > d.peerTimeout()
	}
	return time.Duration(float64(left)*float64(took)/float64(m.own)) > 2*d.peerTimeout()
}
