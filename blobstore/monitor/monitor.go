// Package monitor judges whether a store's reads and writes work. It watches the real requests, and sends probes after
// one has failed. "The health of a store" in ../DESIGN.md gives the rules.
package monitor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"loggia/blobstore"
	"loggia/internal/failure"
)

// Cause says why reads or writes fail.
type Cause string

// The causes. Slow reads still work.
const (
	Slow    Cause = "slow"
	Silent  Cause = "silent"
	Denied  Cause = "denied"
	Failing Cause = "failing"
	NoSpace Cause = "noSpace"
)

// The limits. No other package has a timer that decides whether a store works.
const (
	// A request makes the store suspect if it fails, or if it waits this long.
	slowRead      = 3 * time.Second        // beyond the time that its bytes take at minReadRate
	abandonedRead = 500 * time.Millisecond // and is then canceled, because its caller has moved to another replica
	slowWrite     = 10 * time.Second

	// A suspect store has a fault once its probes have failed for this long. For lack of space, one probe is enough.
	briefLimit    = 10 * time.Second // reads, and denied writes
	writeLimit    = 30 * time.Second // writes that fail or get no response
	refusalLimit  = 90 * time.Second // real writes that fail although the probes pass
	throttleLimit = 2 * time.Minute  // throttled requests; until then, throttled reads count as slow

	// The pause between probes is 10% of the time for which they have failed, within these bounds.
	minReadPause   = time.Second
	steadyPause    = 5 * time.Second // the longest for reads, and the shortest for writes
	maxWritePause  = time.Minute
	maxSilentPause = 5 * time.Minute // a write that gets no response may hold a thread of the server, which reads need too
)

// Request describes a failed request well enough for a probe to repeat it, also on another node.
type Request struct {
	Object string // the key of a read; empty for the identity object
	Size   int    // of a write, in bytes
}

// Fault is a failure of reads or writes that has outlasted its limit.
type Fault struct {
	Cause Cause
	Err   error
	Request
}

// Verdict is what a Monitor has concluded. A nil fault means that no failure is known.
type Verdict struct {
	Reads, Writes *Fault
	// Suspect means that a read has just failed or stalled, or that reads have a fault. Readers prefer other stores.
	Suspect bool
}

// Options configures a Monitor.
type Options struct {
	IdentityKey string // a small object that exists; reading it tells an outage from a failure of some requests
	ProbeKey    string // the object that probes write and delete
	// Metadata is a prefix of keys whose reads and writes prove nothing about those of image data.
	Metadata string
	Changed  func() // called when a fault begins, changes or ends; it must not block or call the Monitor; may be nil
}

// Monitor is a decorator that judges the store below it. It belongs below the limits, so that its probes do not queue
// behind hanging requests. It is safe for concurrent use.
type Monitor struct {
	blobstore.Store
	o         Options
	delivered atomic.Int64  // bytes, without those of probes
	probes    chan struct{} // semaphore; see within

	mu            sync.Mutex
	reads, writes breaker
	lastFailed    string // the object of the latest read that failed
	refused       refusals
	pending       map[context.Context]context.CancelCauseFunc // the writes in progress
}

// maxHangingProbes limits the threads that a frozen file system can block.
const maxHangingProbes = 16

// New decorates a store. It sends no probes until Run is called.
func New(next blobstore.Store, o Options) *Monitor {
	m := &Monitor{
		Store:   next,
		o:       o,
		probes:  make(chan struct{}, maxHangingProbes),
		pending: map[context.Context]context.CancelCauseFunc{},
	}
	m.reads = breaker{wake: make(chan struct{}, 1), probe: m.probeReads, limit: readLimitOf, minPause: minReadPause}
	m.writes = breaker{wake: make(chan struct{}, 1), probe: m.probeWrites, limit: writeLimitOf, minPause: steadyPause}
	return m
}

// Of returns the Monitor among a store's decorators, or nil.
func Of(s blobstore.Store) *Monitor {
	for {
		if m, ok := s.(*Monitor); ok {
			return m
		}
		decorator, ok := s.(interface{ Unwrap() blobstore.Store })
		if !ok {
			return nil
		}
		s = decorator.Unwrap()
	}
}

// Unwrap returns the store below.
func (m *Monitor) Unwrap() blobstore.Store { return m.Store }

func (m *Monitor) isMetadata(key string) bool {
	return m.o.Metadata != "" && strings.HasPrefix(key, m.o.Metadata)
}

// Run probes the store whenever it is suspect, until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { m.run(ctx, &m.reads) })
	loops.Go(func() { m.run(ctx, &m.writes) })
	loops.Wait()
}

// Verdict sends no request.
func (m *Monitor) Verdict() Verdict {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Verdict{Reads: m.reads.fault, Writes: m.writes.fault, Suspect: m.reads.request != nil}
}

var (
	errNoResponse = errors.New("no response")
	errSlowReads  = fmt.Errorf("less than %d KiB/s", minReadRate>>10)
)

func causeOf(err error) Cause {
	switch {
	case errors.Is(err, errNoResponse):
		return Silent
	case errors.Is(err, errSlowReads):
		return Slow
	case errors.Is(err, blobstore.ErrFull):
		return NoSpace
	case errors.Is(err, blobstore.ErrForbidden):
		return Denied
	}
	return Failing
}

// blamesStore reports whether the error of a read points to a fault of the store. It is false for nil, and for a missing
// or corrupt object, which a repair handles. It is also false if this node has run out of file descriptors or memory.
func blamesStore(err error) bool {
	switch blobstore.KindOf(err) {
	case blobstore.KindOK, blobstore.KindNotFound, blobstore.KindRange, blobstore.KindDamaged, blobstore.KindInvalidKey:
		return false
	}
	return !failure.Exhausted(err)
}

// within runs a probe. It returns after limit even if call ignores its context, as on a frozen file system.
func (m *Monitor) within(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w within %v", errNoResponse, limit.Round(time.Second)))
	defer cancel()
	select {
	case m.probes <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	go func() {
		result <- call(ctx)
		<-m.probes
	}()
	select {
	case err := <-result:
		if err == nil || ctx.Err() == nil {
			return err
		}
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
