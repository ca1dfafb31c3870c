package stores

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/failure"
	"loggia/node/controller/schedule"
	"loggia/node/data/catalog"
	"loggia/transfer/repository"
)

const (
	// slowWrite is how long a write may take before a test write checks whether the store still accepts any.
	slowWrite = 10 * time.Second
	// A store's writes count as failed once test writes have failed or gone without a response for writeTimeout, or
	// have been throttled for throttleTimeout.
	writeTimeout    = 30 * time.Second
	throttleTimeout = 2 * time.Minute
	// refusalHold is how long a store that keeps refusing real data counts as failed, if no test write shows the fault.
	refusalHold = time.Minute

	// The bounds of a test write's size. After the store has rejected an object, the test uses that object's size,
	// because a quota may have room for small objects only.
	minTestSize = 1 << 10
	maxTestSize = 8 << 20
	minTestRate = 128 << 10 // bytes per second; extends writeTimeout
)

var errNoResponse = errors.New("no response")

// writeFailure is the error of a store that can be read but not written. It counts as blobstore.ErrFull, whatever the
// cause, so writers fail without retries and the replicas stay readable.
type writeFailure struct{ cause error }

func (f *writeFailure) Error() string {
	if f.blocked() {
		return "reads work, but writes get " + f.cause.Error() + "; check whether the store's pool is full"
	}
	return "reads work, but writes fail: " + failure.Detailed(f.cause)
}

// Explains implements failure.Explainer.
func (f *writeFailure) Explains() bool { return true }

func (f *writeFailure) Unwrap() error { return blobstore.ErrFull }

func (f *writeFailure) blocked() bool { return errors.Is(f.cause, errNoResponse) }

// writeGuard detects a store whose writes fail while its reads work. If writes get no response, it cancels those in
// progress. It wraps the bare store, so that its test writes do not queue behind hanging writes. It is safe for
// concurrent use.
type writeGuard struct {
	blobstore.Store
	key     string           // of the test object
	testDue schedule.Trigger // after a write that failed or is slow

	mu        sync.Mutex
	failure   *writeFailure
	testSize  int
	refused   refusals
	heldUntil time.Time                                   // see refusalHold
	pending   map[context.Context]context.CancelCauseFunc // the writes in progress
	// raiseGeneration, if set, writes a cluster generation that the store lacks. Nothing else changes the store before it has
	// succeeded (C8).
	raiseGeneration func(context.Context, blobstore.Store) error
}

func newWriteGuard(s blobstore.Store, self gallery.NodeID) *writeGuard {
	return &writeGuard{
		Store:   s,
		key:     "probe-" + string(self) + "/write",
		testDue: schedule.NewTrigger(),
		pending: map[context.Context]context.CancelCauseFunc{},
	}
}

// on returns a guard with the same findings for another client of the same store. g must no longer be used.
func (g *writeGuard) on(s blobstore.Store) *writeGuard {
	return &writeGuard{Store: s, key: g.key, testDue: g.testDue, pending: g.pending, failure: g.failure, raiseGeneration: g.raiseGeneration}
}

func (g *writeGuard) Unwrap() blobstore.Store { return g.Store }

func (g *writeGuard) Put(ctx context.Context, key string, data []byte) error {
	return g.write(ctx, key, len(data), func(ctx context.Context) error { return g.Store.Put(ctx, key, data) })
}

func (g *writeGuard) Copy(ctx context.Context, from, to string) error {
	return g.write(ctx, to, 0, func(ctx context.Context) error { return blobstore.Copy(ctx, g.Store, from, to) })
}

// Delete is attempted even while writes fail, because freeing space may make them work again. It is refused only if the
// store also lacks the current cluster generation (see takeOver).
func (g *writeGuard) Delete(ctx context.Context, key string) error {
	g.mu.Lock()
	failure := g.failure
	outdated := g.raiseGeneration != nil
	g.heldUntil = time.Time{} // the freed space would explain a successful test
	g.mu.Unlock()
	if failure != nil && outdated {
		return failure
	}
	return g.Store.Delete(ctx, key)
}

// write runs call, and triggers a test write if call fails or is slow. It fails at once if writes are known to hang, or
// if they fail and the store lacks the current cluster generation. If the store merely rejects writes, call still runs,
// because a quota may have room for the small objects of a GC run.
func (g *writeGuard) write(parent context.Context, key string, size int, call func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	g.mu.Lock()
	if failure := g.failure; failure != nil && (failure.blocked() || g.raiseGeneration != nil) {
		g.mu.Unlock()
		return failure
	}
	g.pending[ctx] = cancel
	g.mu.Unlock()

	began := time.Now()
	slow := time.AfterFunc(slowWrite, g.testDue.Poke)
	err := call(ctx)
	slow.Stop()

	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.pending, ctx)
	// A catalog that cannot be written is a problem of its own, and a failed copy may be the fault of its source.
	imageData := size > 0 && !strings.HasPrefix(key, catalog.Prefix)
	if err == nil && imageData {
		g.refused.succeeded(size)
	}
	if err == nil || parent.Err() != nil {
		return err
	}
	if g.failure == nil && imageData && g.refused.add(began, size, err) {
		g.failure = &writeFailure{err}
		g.testSize = max(g.testSize, min(size, maxTestSize))
		g.heldUntil = time.Now().Add(refusalHold)
		g.refused = refusals{}
	}
	if errors.Is(err, blobstore.ErrFull) || errors.Is(err, blobstore.ErrForbidden) {
		g.testSize = max(g.testSize, min(size, maxTestSize))
	}
	g.testDue.Poke()
	if g.failure != nil {
		return g.failure
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// enlargeTest gives the next test the size of a pack, so that it fails on a quota that another node has reached.
func (g *writeGuard) enlargeTest() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.testSize = maxTestSize
}

// failed returns why writes fail, or nil if they are not known to.
func (g *writeGuard) failed() *writeFailure {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.failure
}

// test makes test writes, records in the guard whether they work, and returns their error. If the store cannot be read
// either, it has an outage: test then leaves the guard's state unchanged and returns the read error.
func (g *writeGuard) test(ctx context.Context) (err error) {
	for began := time.Now(); ; {
		if unreadable := within(ctx, writeTimeout, g.tryRead); unreadable != nil {
			g.mu.Lock()
			g.refused = refusals{}
			g.mu.Unlock()
			return unreadable
		}

		if err != nil && (blobstore.Permanent(err) || time.Since(began) >= failureLimit(err)) {
			g.fail(err)
			return err
		}
		if err != nil && backoff.Sleep(ctx, 2*time.Second) != nil {
			return ctx.Err()
		}

		g.mu.Lock()
		size := max(g.testSize, minTestSize)
		takeOver := g.raiseGeneration
		g.mu.Unlock()
		err = within(ctx, writeTimeout+time.Duration(size/minTestRate)*time.Second, func(ctx context.Context) error {
			if takeOver != nil {
				if err := takeOver(ctx, withBriefRetries(g.Store)); err != nil {
					return err
				}
			}
			return g.tryWrite(ctx, size)
		})

		if errors.Is(err, errInUse) {
			return err
		}
		if err == nil {
			return g.pass()
		}
		g.mu.Lock()
		g.heldUntil = time.Time{} // the test shows the fault, so it will also show its end
		g.mu.Unlock()
	}
}

// pass records a successful test write. It returns the guard's failure if that still holds.
func (g *writeGuard) pass() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Now().Before(g.heldUntil) {
		return g.failure
	}
	g.refused.testPassed = true
	g.failure = nil
	g.testSize = 0
	g.raiseGeneration = nil
	return nil
}

func (g *writeGuard) tryRead(ctx context.Context) error {
	_, err := repository.ReadIdentity(ctx, withBriefRetries(g.Store))
	return err
}

func (g *writeGuard) tryWrite(ctx context.Context, size int) error {
	data := make([]byte, size)
	_, _ = rand.Read(data) // a store that compresses would need no space for zeros
	if err := g.Store.Put(ctx, g.key, data); err != nil {
		return err
	}
	// A service that allows one write per second to an object may throttle the delete. The next test reuses the key.
	if err := withBriefRetries(g.Store).Delete(ctx, g.key); !errors.Is(err, blobstore.ErrThrottled) {
		return err
	}
	return nil
}

func (g *writeGuard) fail(cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused = refusals{}
	if g.failure == nil || blobstore.KindOf(g.failure.cause) != blobstore.KindOf(cause) { // messages differ by request id
		g.failure = &writeFailure{cause}
	}
	if g.failure.blocked() {
		for _, cancel := range g.pending {
			cancel(g.failure)
		}
	}
}

// within returns after limit even if call ignores its context, as a write to a frozen file system does.
func within(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w within %v", errNoResponse, limit))
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- call(ctx) }()
	select {
	case err := <-result:
		if err == nil || ctx.Err() == nil {
			return err
		}
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
