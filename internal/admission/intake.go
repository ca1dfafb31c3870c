package admission

import (
	"context"
	"math"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// What one core admits per batchInterval. Raft's goroutines queue behind a batch, so it is only a few milliseconds of work.
	batchInterval     = 5 * time.Millisecond
	handshakesPerCore = 1
	requestsPerCore   = 3
	returnsPerCore    = 2 // below requestsPerCore, since each becomes a request

	// slowdown is the factor by which SlowReturns lowers the rate of AdmitReturn.
	slowdown = 8
	// maxReturnWait is below the 20 s after which an agent takes a node for dead. The request may be refused instead.
	maxReturnWait = 15 * time.Second

	// maxBacklog is the length at which a queue refuses work that can be repeated later.
	maxBacklog = 512
)

// Intake limits the rate at which a node starts TLS handshakes and the requests of hosts, so that thousands at once
// cannot delay Raft. It is safe for concurrent use.
type Intake struct {
	handshakes, pollHandshakes, requests, returns gate
}

// NewIntake returns the Intake of a node with that many cores.
func NewIntake(cores int) *Intake {
	in := &Intake{}
	in.handshakes.batch = make(chan struct{}, cores*handshakesPerCore)
	in.pollHandshakes.batch = make(chan struct{}, cores*handshakesPerCore)
	in.requests.batch = make(chan struct{}, cores*requestsPerCore)
	in.returns.batch = make(chan struct{}, cores*returnsPerCore)
	return in
}

// AdmitHandshake waits until a client's handshake may start. It returns ErrBusy if the queue is full. Deferrable ones
// have a shorter queue of their own.
func (in *Intake) AdmitHandshake(ctx context.Context, deferrable bool) error {
	if deferrable {
		return in.pollHandshakes.pass(ctx, maxBacklog)
	}
	return in.handshakes.pass(ctx, 2*maxBacklog)
}

// AdmitRequest waits until a host's request may start. A deferrable one gets ErrBusy if the queue is full.
func (in *Intake) AdmitRequest(ctx context.Context, deferrable bool) error {
	if deferrable {
		return in.requests.pass(ctx, maxBacklog)
	}
	return in.requests.pass(ctx, math.MaxInt64)
}

// AdmitReturn waits until the next poll on an open connection may be read, or a waiting one evaluated again. Such
// a poll needs no further memory, so a whole fleet can queue here.
func (in *Intake) AdmitReturn(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxReturnWait)
	defer cancel()
	_ = in.returns.pass(ctx, math.MaxInt64)
}

// SlowReturns lowers the rate of AdmitReturn until each caller has called restore.
func (in *Intake) SlowReturns() (restore func()) {
	in.returns.slowed.Add(1)
	return func() { in.returns.slowed.Add(-1) }
}

// SetMemoryShort halves the rates of handshakes, or restores them. Requests keep theirs, since they need more memory
// in the queue than after it.
func (in *Intake) SetMemoryShort(short bool) {
	in.handshakes.halved.Store(short)
	in.pollHandshakes.halved.Store(short)
}

// Backlog returns the number of waiting handshakes and requests.
func (in *Intake) Backlog() int64 {
	return in.handshakes.waiting.Load() + in.pollHandshakes.waiting.Load() + in.requests.waiting.Load() + in.returns.waiting.Load()
}

// Overflows counts the handshakes and requests that have found their queue full.
func (in *Intake) Overflows() int64 {
	return in.handshakes.overflows.Load() + in.pollHandshakes.overflows.Load() + in.requests.overflows.Load()
}

// gate admits work in batches, in the order of arrival. Unlike a token bucket, it does not make up for time in which
// the process could not run, so its rate falls when the CPUs are busy.
type gate struct {
	batch                        chan struct{} // one element for each admission in the current batch
	admitted, waiting, overflows atomic.Int64
	halved                       atomic.Bool
	slowed                       atomic.Int64
}

func (g *gate) pass(ctx context.Context, maxWaiting int64) error {
	defer g.waiting.Add(-1)
	if n := g.waiting.Add(1); n > maxBacklog {
		g.overflows.Add(1)
		if n > maxWaiting {
			return ErrBusy
		}
	}
	select {
	case g.batch <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if g.admitted.Add(1) == 1 {
		interval := batchInterval
		if g.halved.Load() {
			interval *= 2
		} else if g.slowed.Load() > 0 {
			interval *= slowdown
		}
		time.AfterFunc(interval, g.nextBatch)
	}
	return nil
}

func (g *gate) nextBatch() {
	runtime.Gosched() // the work that is ready to run goes first
	for range g.admitted.Swap(0) {
		<-g.batch
	}
}
