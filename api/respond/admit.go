package respond

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"loggia/api/authn"
	"loggia/api/v1"
	"loggia/internal/admission"
)

// progressBytes is how many bytes of a body a client must transfer within the stall timeout.
const progressBytes = 64 << 10

var errEvicted = errors.New("the client stalled while other requests were waiting")

// OwnerOf returns who is charged for the requests of the context's caller.
func OwnerOf(ctx context.Context) admission.Owner {
	p, _ := authn.From(ctx)
	return admission.Owner{Tenant: string(p.Tenant), User: p.Actor()}
}

// Watch makes a request evictable. Slots and buffers that are acquired with the context of the returned request are
// charged to owner. If the client stalls while others wait for them, its reads and writes fail.
func Watch(w http.ResponseWriter, r *http.Request, owner admission.Owner) (http.ResponseWriter, *http.Request) {
	control := http.NewResponseController(w)
	client := &admission.Client{Evict: func() { // both fail only without a connection
		_ = control.SetReadDeadline(time.Unix(1, 0))
		_ = control.SetWriteDeadline(time.Unix(1, 0))
	}}
	client.Extra = r.Header.Get(v1.ExtraHeader) == "1"
	r = r.WithContext(admission.WithClient(r.Context(), owner, client))
	r.Body = &watchedBody{ReadCloser: r.Body, client: client}
	return &watchedWriter{ResponseWriter: w, client: client}, r
}

type watchedWriter struct {
	http.ResponseWriter
	client *admission.Client
}

func (w *watchedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *watchedWriter) Write(p []byte) (sent int, err error) {
	for sent < len(p) && err == nil {
		var n int
		w.client.MarkIdle(time.Now())
		n, err = w.ResponseWriter.Write(p[sent:min(len(p), sent+4*progressBytes)])
		sent += n
		if !w.client.MarkActive() {
			err = errEvicted
		}
	}
	return sent, err
}

// watchedBody reports to the admission client how long a request body has been stalled. It adds up the time spent in
// reads until progressBytes have arrived, so that a trickle of single bytes does not count as progress.
type watchedBody struct {
	io.ReadCloser
	client   *admission.Client
	received int
	waited   time.Duration
}

func (b *watchedBody) Read(p []byte) (int, error) {
	since := time.Now().Add(-b.waited)
	b.client.MarkIdle(since)
	n, err := b.ReadCloser.Read(p)
	if !b.client.MarkActive() {
		return n, errEvicted
	}
	b.received = b.received + n
	b.waited = time.Since(since)
	if b.received >= progressBytes {
		b.received = 0
		b.waited = 0
	}
	return n, err
}
