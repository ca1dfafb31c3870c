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
	"loggia/internal/httpclient"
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

// retrier repeats calls while nodes restart or elect a leader. Repeating a write is safe, because every attempt has the
// same idempotency key.
type retrier struct {
	timeout  time.Duration // Options.RetryTimeout
	notifier Notifier
	// outage is when calls began to find the cluster unavailable, or nil. The timeout of all calls counts from then, so
	// that a program with many calls does not wait the full timeout for each.
	outage atomic.Pointer[time.Time]
}

// run calls attempt until it succeeds, fails permanently or has been retried for long enough. op names the call.
func (r *retrier) run(ctx context.Context, op string, attempt func(*history) error) error {
	began := time.Now()
	announced := r.notifier == nil || r.timeout == 0
	var h history
	maybe := false // an attempt had an unknown outcome; for ARM, that includes reads during an election
	var outage time.Time
	stalled := false

	for {
		err := attempt(&h)
		// The first stall restarts the retry timeout. Otherwise it would leave no time to try a new connection.
		if !stalled && errors.Is(err, httpclient.ErrStalled) {
			stalled = true
			began = time.Now()
		}
		unknown := errors.Is(err, gallery.ErrUnknownOutcome)
		maybe = maybe || unknown

		var deadline time.Time // zero if the call is not repeated
		switch unavailable := errors.Is(err, gallery.ErrUnavailable); {
		case maybe && Misconfigured(err):
		case unknown, errors.Is(err, gallery.ErrNoLeader), maybe && unavailable:
			deadline = began.Add(max(noLeaderTimeout, r.timeout))
		case !unavailable && RetryAfter(err) > 0:
			deadline = began.Add(r.timeout)
		case !unavailable:
			r.outage.Store(nil)
			if err == nil || !h.lost {
				return err
			}
		case r.timeout == 0, nodeFull(err), badAddress(err):
		default:
			if outage.IsZero() {
				outage = r.outageStart()
			}
			deadline = outage.Add(r.timeout)
		}

		wait := h.wait()
		again := time.Until(deadline) > wait
		if again && !announced && time.Since(began)+wait >= noticeDelay && time.Until(deadline) > time.Second && ctx.Err() == nil {
			announced = true
			r.notifier.Notef("retrying for up to %v: %v", time.Until(deadline).Round(time.Second), err)
		}
		if again && backoff.Sleep(ctx, max(wait, retryInterval)) == nil {
			continue
		}

		switch {
		case h.lost && !unknown:
			return &gallery.Error{
				Kind:    gallery.ErrUnknownOutcome,
				Op:      op,
				Err:     err,
				Message: "the outcome is unknown: the first attempt may have happened, so check before you repeat it; the retry got",
			}
		case maybe && !unknown:
			return &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: op, Err: err}
		case !maybe && !deadline.IsZero() && errors.Is(ctx.Err(), context.Canceled):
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

// Misconfigured reports whether each address failed because its certificate is not trusted, or because a proxy is
// malformed or refuses the connection. A command should then stop, and a daemon should back off.
func Misconfigured(err error) bool {
	return eachAddress(err, func(err error) bool {
		tunnel, refused := errors.AsType[*httpclient.TunnelError](err)
		return refused && tunnel.Permanent() || errors.Is(err, httpclient.ErrProxyVariable) ||
			errors.As(err, new(*tls.CertificateVerificationError))
	})
}

// badAddress reports whether every address failed for a reason that a restarting node cannot explain: one of the
// reasons of Misconfigured, a host name that does not exist, or a server that does not speak TLS.
func badAddress(err error) bool {
	return eachAddress(err, func(err error) bool {
		dns, isDNS := errors.AsType[*net.DNSError](err)
		return isDNS && dns.IsNotFound || Misconfigured(err) ||
			errors.As(err, new(tls.RecordHeaderError)) || errors.Is(err, http.ErrSchemeMismatch)
	})
}

// eachAddress reports whether all the errors that err joins pass a test.
func eachAddress(err error, test func(error) bool) bool {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return !slices.ContainsFunc(joined.Unwrap(), func(err error) bool { return !eachAddress(err, test) })
	}
	return test(err)
}

// openRetrying is like open, but retries the call. The call must be safe to repeat until its response begins.
func (c *Client) openRetrying(ctx context.Context, k call) (resp *http.Response, err error) {
	err = c.retrier.run(ctx, k.method+" "+k.path, func(h *history) error {
		k.history = h
		resp, err = c.open(ctx, k)
		return err
	})
	return resp, err
}

// failures collects the errors of the addresses that one call has tried.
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

// err returns the failure that decides what the caller does next. It prefers an unknown outcome to all others, a
// temporary failure to a permanent one, and an error response to a network error.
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
