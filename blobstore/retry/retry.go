// Package retry retries failed store calls, with one policy per kind of failure.
package retry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"loggia/blobstore"
	"loggia/internal/backoff"
)

// Policy sets the number of attempts and the backoff for one kind of failure.
type Policy struct {
	Attempts int // including the first
	Wait     backoff.Policy
}

// Options holds the retry policies. Default returns the production values.
type Options struct {
	Throttled   Policy // the store asks to slow down
	Unavailable Policy // network errors, 5xx responses and unclassified errors
	Damaged     Policy // complete responses of the wrong length, and rejected checksums

	Random  backoff.Random // nil means math/rand/v2
	Observe func(Event)    // called before each wait, from many goroutines; may be nil
}

// Event describes a failure that will be retried.
type Event struct {
	Op      string // put, get, read (of a response body), stat, list, delete, capacity or copy
	Key     string
	Kind    blobstore.Kind
	Err     error
	Attempt int // the attempt that failed, starting at 1
	Wait    time.Duration
}

// Default retries for about 40 s if the service is unavailable, which covers a restart, and for about 2 minutes if it
// throttles. Corrupt data gets three attempts, because another disk or path may be intact.
func Default() Options {
	return Options{
		Throttled:   Policy{Attempts: 10, Wait: backoff.Policy{Base: time.Second, Max: 60 * time.Second}},
		Unavailable: Policy{Attempts: 9, Wait: backoff.Policy{Base: 250 * time.Millisecond, Max: 15 * time.Second}},
		Damaged:     Policy{Attempts: 3, Wait: backoff.Policy{Base: 100 * time.Millisecond, Max: time.Second}},
	}
}

// briefAttempts limits the waits to 4 s in an outage, and to 15 s under throttling.
const briefAttempts = 5

// Brief returns o with fewer attempts. It is for a request whose failure must be reported soon, or whose caller repeats
// the whole task anyway.
func (o Options) Brief() Options {
	o.Throttled.Attempts = min(o.Throttled.Attempts, briefAttempts)
	o.Unavailable.Attempts = min(o.Unavailable.Attempts, briefAttempts)
	return o
}

// Do repeats call until it succeeds, fails permanently or has used up its attempts. It is for requests that
// blobstore.Store has no method for. op and key appear in events.
func (o Options) Do(ctx context.Context, op, key string, call func() error) error {
	b := o.budget(op, key)
	for {
		err := call()
		if err == nil {
			return nil
		}
		if err := b.again(ctx, op, err); err != nil {
			return err
		}
	}
}

type outageKey struct{}

// OnOutage returns a context whose calls run notify before each retry after ErrUnavailable.
func OnOutage(ctx context.Context, notify func()) context.Context {
	return context.WithValue(ctx, outageKey{}, notify)
}

// budget counts the failures of one call, per kind. It is not safe for concurrent use.
type budget struct {
	o       *Options
	op, key string
	failed  map[blobstore.Kind]*backoff.Backoff
	total   int
}

func (o *Options) budget(op, key string) *budget {
	return &budget{o: o, op: op, key: key, failed: map[blobstore.Kind]*backoff.Backoff{}}
}

// again waits and returns nil if the call should be retried. Otherwise it returns err, or the context's error with the
// text of err if ctx ends during the wait.
func (b *budget) again(ctx context.Context, op string, err error) error {
	if blobstore.Permanent(err) || errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	kind, policy := b.o.policy(err)
	w := b.failed[kind]
	if w == nil {
		w = backoff.New(policy.Wait, b.o.Random)
		b.failed[kind] = w
	}
	b.total++
	if w.Attempts()+1 >= policy.Attempts {
		return err
	}
	if notify, ok := ctx.Value(outageKey{}).(func()); ok && kind == blobstore.KindUnavailable {
		notify()
	}
	wait := w.Next()
	if b.o.Observe != nil {
		b.o.Observe(Event{Op: op, Key: b.key, Kind: blobstore.KindOf(err), Err: err, Attempt: b.total, Wait: wait})
	}
	if ended := backoff.Sleep(ctx, wait); ended != nil {
		return fmt.Errorf("%w while retrying: %v", ended, err)
	}
	return nil
}

// progressed records a failure after which the call continues at once, and forgets the earlier outages.
func (b *budget) progressed(op string, err error) {
	delete(b.failed, blobstore.KindUnavailable)
	b.total++
	if b.o.Observe != nil {
		b.o.Observe(Event{Op: op, Key: b.key, Kind: blobstore.KindOf(err), Err: err, Attempt: b.total})
	}
}

func (o *Options) policy(err error) (blobstore.Kind, Policy) {
	switch blobstore.KindOf(err) {
	case blobstore.KindThrottled:
		return blobstore.KindThrottled, o.Throttled
	case blobstore.KindDamaged:
		return blobstore.KindDamaged, o.Damaged
	}
	return blobstore.KindUnavailable, o.Unavailable
}
