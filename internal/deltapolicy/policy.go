// Package deltapolicy decides, on the receiving side of one transfer, whether requests ask for deltas or for frames.
//
// A transfer starts with frames and measures the link. If that is slow, the running requests are canceled and
// repeated for deltas. A fast link is never interrupted.
package deltapolicy

import (
	"context"
	"errors"
	"sync"
	"time"
)

// The values of the setting that forces deltas on or off.
const (
	Auto   = "auto"
	Always = "always"
	Never  = "never"
)

// Valid reports whether mode is one of the three.
func Valid(mode string) bool { return mode == Auto || mode == Always || mode == Never }

const (
	// slowRate is the rate below which deltas repay their CPU time, in bytes per second (64 Mbit/s).
	slowRate = 8_000_000

	// The first sample starts with the first frame and lasts as long as that took to arrive, within these limits.
	// On a distant link, that lets TCP leave slow start.
	minFirstSample = 500 * time.Millisecond
	maxFirstSample = 2 * time.Second
	// laterSample is the length of the samples after the link was found fast.
	laterSample = 5 * time.Second

	// Deltas do not fill a link that has become fast, so it is measured again after this time and this many bytes.
	reviewAfter = time.Minute
	reviewBytes = 32 << 20
	// holdFor is how long frames are used after deltas were no faster.
	holdFor = 10 * time.Minute

	// maxLoss is by how many bytes undecodable deltas may outweigh the savings before the transfer gives up on deltas.
	maxLoss = 512 << 10
)

// ErrSwitched is the cause with which a request is canceled so that it is repeated in the other encoding.
var ErrSwitched = errors.New("switching between frames and deltas")

// Policy is safe for concurrent use. A nil Policy never asks for deltas.
type Policy struct {
	forced bool

	mu        sync.Mutex
	deltas    bool
	abandoned bool
	holdUntil time.Time
	balance   int64 // bytes saved minus bytes lost
	open      map[*Request]struct{}
	handling  int       // frames that the receiver is working on
	changed   time.Time // when open or handling last changed
	frameRate float64   // last measured without deltas
	sample    sample
}

// sample counts only the time spent waiting for the network, so that a slow receiver is not taken for a slow link.
type sample struct {
	length       time.Duration // 0: waiting for the first frame
	waited       time.Duration
	bytes, saved int64
}

// New returns the policy for one transfer.
func New(forced bool) *Policy {
	return &Policy{forced: forced, deltas: forced, open: map[*Request]struct{}{}}
}

// Deltas reports whether the next request would ask for deltas.
func (p *Policy) Deltas() bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.deltas
}

// Abandon turns deltas off for the rest of the transfer.
func (p *Policy) Abandon() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.abandoned = true
	p.switchTo(false)
}

// Request is one request to a sender that can make deltas.
type Request struct {
	Deltas bool // whether to ask for them

	policy *Policy
	began  time.Time
	cancel context.CancelCauseFunc
}

// Begin starts a request, which must use the returned context and call End.
func (p *Policy) Begin(ctx context.Context) (context.Context, *Request) {
	ctx, cancel := context.WithCancelCause(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	r := &Request{Deltas: p.deltas, policy: p, began: p.advance(), cancel: cancel}
	p.open[r] = struct{}{}
	return ctx, r
}

// End finishes the request.
func (r *Request) End() {
	p := r.policy
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advance()
	delete(p.open, r)
	r.cancel(nil)
}

// Receive runs handle for bytes that have arrived, and may then cancel requests with ErrSwitched. handle returns the
// bytes that a delta saved, their negative count if it was useless, and 0 for a frame.
func (r *Request) Receive(bytes int, handle func() (saved int, err error)) error {
	p := r.policy
	p.mu.Lock()
	p.advance()
	p.handling++
	p.mu.Unlock()

	saved, err := handle()

	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.advance()
	p.handling--
	s := &p.sample
	s.bytes = s.bytes + int64(bytes)
	s.saved = s.saved + int64(saved)
	p.balance = p.balance + int64(saved)
	switch {
	case p.balance < -maxLoss && !p.abandoned:
		p.abandoned = true
		p.switchTo(false)
	case p.forced || p.abandoned:
	case p.deltas:
		p.review(now)
	case s.length == 0 && !r.Deltas:
		*s = sample{length: min(max(now.Sub(r.began), minFirstSample), maxFirstSample)}
	case s.length > 0 && s.waited >= s.length:
		p.frameRate = float64(s.bytes) / s.waited.Seconds()
		*s = sample{length: laterSample}
		if p.frameRate < slowRate && !now.Before(p.holdUntil) {
			p.switchTo(true)
		}
	}
	return err
}

// review returns to measuring when that is due. Running requests continue.
func (p *Policy) review(now time.Time) {
	s := p.sample
	if s.waited < reviewAfter {
		return
	}
	slower := s.saved <= 0 || float64(s.bytes+s.saved)/s.waited.Seconds() < 0.9*p.frameRate
	if slower { // the sender has no base, or its store or CPU is the bottleneck
		p.holdUntil = now.Add(holdFor)
	}
	if slower || s.bytes >= reviewBytes {
		p.deltas = false
		p.sample = sample{}
	}
}

func (p *Policy) switchTo(deltas bool) {
	p.deltas = deltas
	p.sample = sample{}
	for r := range p.open {
		if r.Deltas != deltas {
			r.cancel(ErrSwitched)
		}
	}
}

// advance adds the time since the last change to the sample, if it was spent waiting.
func (p *Policy) advance() time.Time {
	now := time.Now()
	if len(p.open) > 0 && p.handling == 0 {
		p.sample.waited += now.Sub(p.changed)
	}
	p.changed = now
	return now
}
