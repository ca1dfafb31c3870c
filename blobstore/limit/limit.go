// Package limit limits the concurrent requests, request rate and bandwidth of stores.
package limit

import (
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/time/rate"

	"loggia/internal/budget"
	"loggia/internal/inflight"
)

// Options configures a Limiter.
type Options struct {
	Requests int   // maximum concurrent reads, and maximum concurrent writes; 0 means 64
	Upload   int64 // bytes per second; 0 means unlimited
	Download int64 // bytes per second; 0 means unlimited
	// Budget is the resource budget of the process. It may lower Requests, and it tells the concurrency windows whether
	// CPU cores are idle. Optional.
	Budget *budget.Budget
}

// Validate rejects negative values.
func (o Options) Validate() error {
	if o.Requests < 0 || o.Upload < 0 || o.Download < 0 {
		return errors.New("limit: limits must not be negative")
	}
	return nil
}

// defaultRequests allows 512 MiB in flight with packs of 8 MiB, far above any link's bandwidth-delay product.
const defaultRequests = 64

// usualWrites is how many packs one upload or replication sends at once at first, while it fills another.
const usualWrites = 4

// Limiter enforces joint limits on the stores that share it. It allows Options.Requests at once, and fewer after the
// store has refused requests or let them time out. Reads and writes have separate windows, so that a caller with an open
// body can write without deadlock. It is safe for concurrent use.
type Limiter struct {
	reads, writes    *window // nil: concurrency is not limited
	upload, download *bucket
	requests         *bucket
}

// New makes a Limiter.
func New(o Options) *Limiter {
	if o.Requests == 0 {
		o.Requests = defaultRequests
	}
	most := o.Budget.Connections(o.Requests)
	l := &Limiter{
		reads:    &window{most: most, link: o.Budget.NewPath(inflight.Usual)},
		writes:   &window{most: most, link: o.Budget.NewPath(usualWrites)},
		upload:   newBucket(0, burst, nil),
		download: newBucket(0, burst, nil),
		requests: newBucket(0, 1, nil),
	}
	l.SetRates(o.Upload, o.Download)
	return l
}

// acquire waits until the request rate allows another request, and then for a slot of w. If w is nil, it returns a nil slot.
func (l *Limiter) acquire(ctx context.Context, w *window) (*slot, error) {
	if err := l.requests.wait(ctx, 1); err != nil {
		return nil, err
	}
	if w == nil {
		return nil, ctx.Err()
	}
	return w.acquire(ctx)
}

// SetRates changes the bytes per second; 0 means unlimited. Running transfers switch to the new rate after at most one
// burst (64 KiB).
func (l *Limiter) SetRates(upload, download int64) {
	l.upload.set(upload)
	l.download.set(download)
}

// InFlight returns the number of open requests.
func (l *Limiter) InFlight() int {
	r, _ := l.reads.state()
	w, _ := l.writes.state()
	return r + w
}

// Windows returns the current limits on concurrent reads and writes.
func (l *Limiter) Windows() (reads, writes int) {
	_, reads = l.reads.state()
	_, writes = l.writes.state()
	return reads, writes
}

// burst and pacedBurst are the capacities, in bytes, of the token buckets that New and Pace create. A larger transfer
// waits for its tokens in parts of that size.
const (
	burst      = 64 << 10
	pacedBurst = 256 << 10
)

// bucket is a token bucket whose rate can be changed.
type bucket struct {
	lim    *rate.Limiter
	rate   atomic.Int64
	weight func() int64 // multiplies each cost; may be nil
}

// newBucket returns a full bucket. It is unlimited unless perSecond is positive.
func newBucket(perSecond int64, capacity int, weight func() int64) *bucket {
	b := &bucket{lim: rate.NewLimiter(rate.Inf, capacity), weight: weight}
	if perSecond > 0 {
		b.lim = rate.NewLimiter(rate.Limit(perSecond), capacity)
		b.rate.Store(perSecond)
	}
	return b
}

func (b *bucket) set(bytesPerSecond int64) {
	b.rate.Store(bytesPerSecond)
	if bytesPerSecond == 0 {
		b.lim.SetLimit(rate.Inf)
		return
	}
	b.lim.SetLimit(rate.Limit(bytesPerSecond))
}

// limited reports whether a rate is set.
func (b *bucket) limited() bool { return b.rate.Load() != 0 }

// wait blocks until the tokens are available. If that would outlast the context's deadline, it fails immediately with
// context.DeadlineExceeded.
func (b *bucket) wait(ctx context.Context, tokens int) error {
	n := int64(tokens)
	if b.weight != nil {
		n *= b.weight()
	}
	for n > 0 && b.limited() {
		part := min(n, int64(b.lim.Burst()))
		if err := b.lim.WaitN(ctx, int(part)); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return errors.Join(context.DeadlineExceeded, err)
		}
		n -= part
	}
	return nil
}
