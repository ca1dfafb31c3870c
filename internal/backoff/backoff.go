// Package backoff spaces out repeated attempts, exponentially and with full jitter.
package backoff

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Policy defines the delays. The n-th delay (from 0) is uniform in [0, min(Max, Base * 2^n)]. Full jitter best spreads
// out callers that failed together (Brooker, "Exponential Backoff And Jitter", AWS Architecture Blog, 2015).
type Policy struct {
	Base, Max time.Duration
}

// Validate requires 0 < Base <= Max.
func (p Policy) Validate() error {
	if p.Base <= 0 || p.Max < p.Base {
		return errors.New("backoff: want 0 < base <= max")
	}
	return nil
}

// Ceiling returns the longest possible n-th delay, which is the delay of a loop without jitter.
func (p Policy) Ceiling(n int) time.Duration {
	d := p.Base
	for range n {
		if d >= p.Max/2 {
			return p.Max
		}
		d *= 2
	}
	return min(d, p.Max)
}

// Random returns uniform numbers in [0, 1). It must be safe for concurrent use.
type Random func() float64

// Backoff counts the attempts of one task. It is not safe for concurrent use.
type Backoff struct {
	policy Policy
	random Random
	n      int
}

// New returns a Backoff at attempt 0. A nil random means math/rand/v2.
func New(p Policy, random Random) *Backoff {
	if random == nil {
		random = rand.Float64
	}
	return &Backoff{policy: p, random: random}
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	d := time.Duration(b.random() * float64(b.policy.Ceiling(b.n)))
	b.n++
	return d
}

// Attempts returns the number of delays since New or Reset.
func (b *Backoff) Attempts() int { return b.n }

// Reset restarts at the shortest delay.
func (b *Backoff) Reset() { b.n = 0 }

// Wait sleeps for the next delay. It returns the context's error if ctx ends first.
func (b *Backoff) Wait(ctx context.Context) error { return Sleep(ctx, b.Next()) }

// Sleep waits for d. It returns the context's error if ctx ends first or has already ended.
func Sleep(ctx context.Context, d time.Duration) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if d <= 0 {
		return nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ProgressTimeout limits how long an operation is retried without making progress.
type ProgressTimeout struct {
	Limit time.Duration

	moved atomic.Bool
	since time.Time
}

// Progressed records progress. It is safe for concurrent use.
func (p *ProgressTimeout) Progressed() { p.moved.Store(true) }

// Expired records a failure, and reports whether the operation has been failing without progress for longer than Limit.
func (p *ProgressTimeout) Expired(now time.Time) bool {
	if p.moved.Swap(false) || p.since.IsZero() {
		p.since = now
	}
	return now.Sub(p.since) > p.Limit
}

// ScanDelay returns how long to pause after a scan of the cluster state that started at began, so that repeated scans use
// at most 5% of a CPU. The pause is capped at 3 s, in case something else delayed the scan.
func ScanDelay(began time.Time) time.Duration { return min(19*time.Since(began), 3*time.Second) }
