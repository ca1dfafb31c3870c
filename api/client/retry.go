package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	noLeaderTimeout = 15 * time.Second // how long a call waits for an election
	retryInterval   = 300 * time.Millisecond
	noticeDelay     = 3 * time.Second // shorter waits are not announced
)

// A Notifier shows the user a line of text.
type Notifier interface {
	Notef(format string, args ...any)
}

// retrier repeats calls while nodes restart or elect a leader. A write keeps its idempotency key, so that is safe.
type retrier struct {
	timeout  time.Duration // Options.RetryTimeout
	notifier Notifier
	// outage is when calls began to find the cluster unavailable, or nil. They share one timeout, so that a program
	// with many calls does not wait for each.
	outage atomic.Pointer[time.Time]
}

// run calls attempt until it succeeds, fails permanently or has been retried for long enough. op names the call.
func (r *retrier) run(ctx context.Context, op string, attempt func() error) error {
	began, announced := time.Now(), r.notifier == nil || r.timeout == 0
	maybe := false // an earlier attempt may have taken effect, whatever happens to later ones
	var outage time.Time
	for {
		err := attempt()
		unknown := errors.Is(err, gallery.ErrUnknownOutcome)
		maybe = maybe || unknown
		var deadline time.Time
		switch unavailable := errors.Is(err, gallery.ErrUnavailable); {
		case unknown, errors.Is(err, gallery.ErrNoLeader), maybe && unavailable:
			deadline = began.Add(max(noLeaderTimeout, r.timeout))
		case !unavailable:
			r.outage.Store(nil)
			return err
		case r.timeout == 0, nodeFull(err), misconfigured(err):
			return err
		default:
			if outage.IsZero() {
				outage = r.outageStart()
			}
			deadline = outage.Add(r.timeout)
		}
		if !announced && time.Since(began) >= noticeDelay && time.Until(deadline) > time.Second && ctx.Err() == nil {
			announced = true
			r.notifier.Notef("retrying for up to %v: %v", time.Until(deadline).Round(time.Second), err)
		}
		if time.Now().Before(deadline) && backoff.Sleep(ctx, retryInterval) == nil {
			continue
		}
		switch {
		case maybe && !unknown:
			return &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: op, Err: err}
		case !maybe && errors.Is(ctx.Err(), context.Canceled):
			return ctx.Err()
		}
		return err
	}
}

// outageStart returns when the current outage began. If there is none, it begins now.
func (r *retrier) outageStart() time.Time {
	if since := r.outage.Load(); since != nil {
		return *since
	}
	now := time.Now()
	r.outage.Store(&now)
	return now
}

// misconfigured reports whether each address failed because its name or certificate is wrong, which no restart explains.
func misconfigured(err error) bool {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return !slices.ContainsFunc(joined.Unwrap(), func(err error) bool { return !misconfigured(err) })
	}
	dns, isDNS := errors.AsType[*net.DNSError](err)
	return isDNS && dns.IsNotFound || errors.As(err, new(*tls.CertificateVerificationError)) ||
		errors.As(err, new(tls.RecordHeaderError)) || errors.Is(err, http.ErrSchemeMismatch)
}

// openRetrying is open for a call that is safe to repeat until its response begins.
func (c *Client) openRetrying(ctx context.Context, k call) (resp *http.Response, err error) {
	err = c.retrier.run(ctx, k.method+" "+k.path, func() error {
		resp, err = c.open(ctx, k)
		return err
	})
	return resp, err
}

// failures collects why the addresses that one call has tried did not serve it.
type failures struct {
	responses []error // error responses that another address may not repeat
	network   []error
	maybe     bool // a write may have reached a node whose response was lost
}

// worthAnotherAddress reports whether an error response is about the node or the network, and not about the request. A
// busy node does not count, since an upload keeps its position in that node's queue.
func worthAnotherAddress(err error) bool {
	return !nodeFull(err) && (errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrNoLeader) ||
		errors.Is(err, gallery.ErrUnknownOutcome) || errors.Is(err, ErrRejected))
}

// err returns the failure that decides what the caller does next: an unknown outcome comes first, and a temporary
// failure before a permanent one. A response says more than a network error.
func (f *failures) err(k call) error {
	op := k.method + " " + k.path
	if f.maybe {
		return &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: op, Err: errors.Join(f.network...)}
	}
	for _, kind := range []error{gallery.ErrUnknownOutcome, gallery.ErrNoLeader, gallery.ErrUnavailable, ErrRejected} {
		for _, err := range f.responses {
			if errors.Is(err, kind) {
				return err
			}
		}
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable, Op: op, Err: errors.Join(f.network...)}
}

// Failover returns a function that is like Next, but does nothing if the client has switched addresses meanwhile. Call
// Failover before a request and the function after its timeout, so that concurrent timeouts cause only one switch.
func (c *Client) Failover() (next func()) {
	start := c.current.Load()
	return func() { c.prefer(start, start+1) }
}

// RetryAfter returns how long an overloaded node has asked the caller to wait, with jitter. It is 0 for other errors.
func RetryAfter(err error) time.Duration {
	overload, _ := errors.AsType[overloadError](err)
	return overload.wait
}
