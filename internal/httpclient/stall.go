package httpclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// ErrStalled matches the error of a request that has made no progress for its timeout.
var ErrStalled = errors.New("the connection stalled")

// stallError matches ErrStalled and implements net.Error. It deliberately matches no context error, because callers
// would conclude that their own context has ended.
type stallError struct{ timeout time.Duration }

func (e stallError) Error() string {
	return fmt.Sprintf("timed out: no data was sent or received for %v", e.timeout)
}

func (stallError) Is(target error) bool { return target == ErrStalled }
func (stallError) Timeout() bool        { return true }
func (stallError) Temporary() bool      { return true }

// Stall ends requests that make no progress. A frozen machine or a confused firewall keeps its connections open, so
// only a timeout detects it. A request may take any time as long as its data moves.
type Stall struct {
	// Timeout limits the wait for each part of the request to be sent, for the response, and for each Read of its body.
	// The time between two Reads does not count.
	Timeout time.Duration
	// Working, if set, is called when the timeout has passed, with the time since the last progress. If it returns true,
	// the request gets another Timeout.
	Working func(ctx context.Context, silent time.Duration) bool
}

// Do is client.Do with the timeout. The caller must close the response's body.
func (s Stall) Do(client *http.Client, req *http.Request) (*http.Response, error) {
	w := &watchdog{Stall: s}
	w.ctx, w.cancel = context.WithCancelCause(req.Context())
	req = req.WithContext(w.ctx)
	w.watchRequestBody(req)

	w.begin()
	resp, err := client.Do(req)
	w.end()
	if err != nil {
		if failed, ok := errors.AsType[*url.Error](err); ok {
			failed.Err = w.explain(failed.Err)
		}
		w.cancel(nil)
		return nil, err
	}
	resp.Body = &watchedResponse{resp.Body, w}
	return resp, nil
}

// watchdog is the timer of one request.
type watchdog struct {
	Stall
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu    sync.Mutex
	timer *time.Timer
	since time.Time // the last progress; zero while the caller is not waiting
}

// begin starts a wait for the server.
func (w *watchdog) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = time.Now()
	if w.timer == nil {
		w.timer = time.AfterFunc(w.Timeout, w.expire)
	} else {
		w.timer.Reset(w.Timeout)
	}
}

func (w *watchdog) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = time.Time{}
	w.timer.Stop()
}

// progressed restarts the current wait, if there is one. The transport may still send after the response has arrived.
func (w *watchdog) progressed() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.since.IsZero() {
		w.since = time.Now()
		w.timer.Reset(w.Timeout)
	}
}

func (w *watchdog) expire() {
	w.mu.Lock()
	since := w.since
	w.mu.Unlock()
	if since.IsZero() || time.Since(since) < w.Timeout { // progress raced with the timer
		return
	}
	working := w.Working != nil && w.Working(w.ctx, time.Since(since))

	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case !w.since.Equal(since):
	case working:
		w.timer.Reset(w.Timeout)
	default:
		w.cancel(stallError{w.Timeout})
	}
}

// explain returns the stall error if the watchdog has canceled the request, and otherwise err.
func (w *watchdog) explain(err error) error {
	if cause := context.Cause(w.ctx); errors.Is(cause, ErrStalled) {
		return cause
	}
	return err
}

// progressStep is the largest part of a request body that a progressWriter writes before it reports progress.
const progressStep = 64 << 10

// watchRequestBody wraps the request body so that sending it counts as progress. It does not wrap a small body, so that
// net/http still sends that in one packet with the header.
func (w *watchdog) watchRequestBody(req *http.Request) {
	if req.ContentLength <= progressStep {
		return
	}
	req.Body = &watchedRequest{req.Body, w}
	if getBody := req.GetBody; getBody != nil {
		req.GetBody = func() (io.ReadCloser, error) {
			body, err := getBody()
			return &watchedRequest{body, w}, err
		}
	}
}

type watchedRequest struct {
	io.ReadCloser
	watchdog *watchdog
}

func (b *watchedRequest) Read(p []byte) (int, error) {
	b.watchdog.progressed()
	return b.ReadCloser.Read(p)
}

// WriteTo lets the connections of a Bulk transport write the body directly from the body's memory, without a copy.
func (b *watchedRequest) WriteTo(to io.Writer) (int64, error) {
	return io.Copy(progressWriter{to, b.watchdog}, b.ReadCloser)
}

type progressWriter struct {
	to       io.Writer
	watchdog *watchdog
}

func (w progressWriter) Write(p []byte) (sent int, err error) {
	for sent < len(p) && err == nil {
		var n int
		n, err = w.to.Write(p[sent:min(len(p), sent+progressStep)])
		sent += n
		w.watchdog.progressed()
	}
	return sent, err
}

type watchedResponse struct {
	io.ReadCloser
	watchdog *watchdog
}

func (b *watchedResponse) Read(p []byte) (int, error) {
	b.watchdog.begin()
	n, err := b.ReadCloser.Read(p)
	b.watchdog.end()
	if err != nil && err != io.EOF {
		err = b.watchdog.explain(err)
	}
	return n, err
}

func (b *watchedResponse) Close() error {
	defer b.watchdog.cancel(nil)
	return b.ReadCloser.Close()
}
