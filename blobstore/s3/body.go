package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"loggia/blobstore"
)

// upload is the body of one PUT. net/http may keep reading a body after the request was abandoned. The release method
// stops that, so that the caller can reuse its buffer. It waits for a write in progress, which cannot hang because the
// request is canceled first.
type upload struct {
	watch *watch

	mu   sync.Mutex
	rest []byte
	gone bool
}

// writeSize is the number of bytes per write to the connection. Each write must finish within the stall timeout.
const writeSize = 128 << 10

var errReleased = errors.New("upload was aborted")

func (u *upload) Read(p []byte) (int, error) {
	return u.pass(len(p), func(b []byte) (int, error) { return copy(p, b), nil })
}

// WriteTo implements io.WriterTo, so that connections of httpclient.Bulk can send the body without copying it.
func (u *upload) WriteTo(w io.Writer) (n int64, err error) {
	for {
		m, err := u.pass(writeSize, w.Write)
		n += int64(m)
		if err == io.EOF {
			return n, nil
		}
		if err != nil {
			return n, err
		}
	}
}

// Close implements io.Closer: see release.
func (u *upload) Close() error { return nil }

// pass passes up to n of the remaining bytes to a function. It returns io.EOF if none remain.
func (u *upload) pass(n int, to func([]byte) (int, error)) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.gone {
		return 0, errReleased
	}
	u.watch.moved()
	if len(u.rest) == 0 {
		u.watch.pause() // the response timeout applies from here
		return 0, io.EOF
	}
	n, err := to(u.rest[:min(n, len(u.rest))])
	u.rest = u.rest[n:]
	return n, err
}

type uploadKey struct{}

// unwrapBody replaces a request's body with the upload in its context, which minio-go has wrapped in its own readers.
// Empty bodies are left alone, because net/http would treat them as having unknown length.
func unwrapBody(req *http.Request) *http.Request {
	u, ok := req.Context().Value(uploadKey{}).(*upload)
	if !ok || req.Method != http.MethodPut || req.ContentLength == 0 || req.ContentLength != int64(u.left()) {
		return req
	}
	own := *req
	own.Body = u
	return &own
}

func (u *upload) left() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.rest)
}

func (u *upload) release() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.rest = nil
	u.gone = true
}

// watch is a stall timer. It cancels a context with errStalled if a transfer makes no progress.
type watch struct {
	timer *time.Timer
	limit time.Duration
	stop  context.CancelCauseFunc
}

// newWatch returns a child of parent that is canceled if the watch runs for limit without being reset or paused. The
// caller must stop the watch.
func newWatch(parent context.Context, limit time.Duration) (context.Context, *watch) {
	ctx, cancel := context.WithCancelCause(parent)
	w := &watch{limit: limit, stop: cancel}
	w.timer = time.AfterFunc(limit, func() { cancel(errStalled) })
	w.timer.Stop()
	return ctx, w
}

func (w *watch) moved() { w.timer.Reset(w.limit) }
func (w *watch) pause() { w.timer.Stop() }

func (w *watch) end() {
	w.timer.Stop()
	w.stop(nil)
}

// download is the body of one GET.
type download struct {
	parent, ctx context.Context // the caller's context, and its child that the watch cancels
	watch       *watch
	key         string
	body        io.ReadCloser
}

func (d *download) Read(p []byte) (int, error) {
	d.watch.moved()
	n, err := d.body.Read(p)
	d.watch.pause() // time between reads is not a stall
	if err == nil || err == io.EOF {
		return n, err
	}
	if errors.Is(err, io.ErrUnexpectedEOF) && d.ctx.Err() == nil {
		// An incomplete response says nothing about the object. The error must not match io.ErrUnexpectedEOF.
		return n, fmt.Errorf("get %s: %w: the connection ended before the response was complete", d.key, blobstore.ErrUnavailable)
	}
	return n, wrap(d.parent, "get", d.key, stalled(d.ctx, err))
}

func (d *download) Close() error {
	d.watch.end()
	_ = d.body.Close() // closing a response body loses no data
	return nil
}

// stalled returns errStalled if the watch canceled the request, and err otherwise.
func stalled(ctx context.Context, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		return errStalled
	}
	return err
}
