package router

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"

	"loggia/api/audit"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/backoff"
	"loggia/transfer/publish"
)

// Uploads finds the node that holds an upload.
type Uploads interface {
	// Confirm brings the state up to date if the upload may have moved. It fails if the node cannot tell whether the upload exists.
	Confirm(ctx context.Context, id string) error
	// Holder returns the node that holds the upload, unless this node can serve the request.
	Holder(id string) (gallery.NodeID, bool)
}

// uploadForwardLimits bound the upload requests that a node forwards. Each costs a connection and its buffers.
var uploadForwardLimits = admission.Options{
	Capacity:     64,
	Headroom:     true,
	MaxQueued:    256,
	MaxWait:      20 * time.Second,
	StallTimeout: admission.StallTimeout,
}

// A commit can take minutes, so a forwarded request has no timeout. The holder must respond to pings instead.
const (
	holderPingInterval = 5 * time.Second
	holderPingTimeout  = 10 * time.Second
)

// FindHolder runs before the permission check, which needs the upload's row.
func (rt *Router) FindHolder(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := rt.o.Uploads.Confirm(r.Context(), r.PathValue("id")); err != nil {
			rt.Refuse(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// ToHolder streams a request to the node that holds the upload in its path, so that a load balancer needs no affinity.
// If that node is gone, the client resumes the upload, which moves it to the node that receives that request.
func (rt *Router) ToHolder(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		holder, other := rt.o.Uploads.Holder(r.PathValue("id"))
		if !other || IsForwarded(r) {
			next.ServeHTTP(w, r)
			return
		}
		switch err := rt.streamTo(w, r, holder); {
		case err == nil:
		case r.Method != http.MethodPost: // any node can describe or abandon an upload
			next.ServeHTTP(w, r)
		default:
			rt.Refuse(w, r, err)
		}
	})
}

// streamTo lets another node serve a request. If it returns an error, nothing was written.
func (rt *Router) streamTo(w http.ResponseWriter, r *http.Request, node gallery.NodeID) error {
	w, r = respond.Watch(w, r, respond.OwnerOf(r.Context()))
	slot, err := rt.uploadSlots.Acquire(r.Context(), admission.RequestFor(r.Context(), 1))
	if err != nil {
		return &gallery.Error{
			Kind:    gallery.ErrUnavailable,
			Op:      "upload",
			Message: "this node is forwarding too many uploads; try again later",
		}
	}
	defer slot.Release()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	go rt.cancelIfSilent(ctx, node, cancel)

	rt.describeEntry(r)
	body := &lentBody{body: respond.Body(w, r, publish.MaxBatch), done: ctx.Done()}
	resp, err := rt.o.Peers.ForwardStream(r.WithContext(ctx), node, body)
	readErr := body.reclaim()
	if err != nil {
		if errors.As(readErr, new(*http.MaxBytesError)) {
			return readErr
		}
		rt.o.Log.Debug("failed to forward an upload request", "to", node, "error", err)
		return &gallery.Error{
			Kind:     gallery.ErrUnavailable,
			Op:       "upload",
			Resource: r.PathValue("id"),
			Message:  "the node that holds the upload did not respond; resume the upload",
		}
	}
	defer resp.Body.Close()
	maps.Copy(w.Header(), resp.Header)
	audit.Committed(r.Context()) // the holder logs it
	w.WriteHeader(resp.StatusCode)
	if _, err := io.Copy(respond.Stream(w), resp.Body); err != nil {
		panic(http.ErrAbortHandler)
	}
	return nil
}

// cancelIfSilent calls cancel when ctx ends or the node does not respond to a ping.
func (rt *Router) cancelIfSilent(ctx context.Context, node gallery.NodeID, cancel context.CancelFunc) {
	defer cancel()
	for backoff.Sleep(ctx, holderPingInterval) == nil {
		ping, done := context.WithTimeout(ctx, holderPingTimeout)
		_, err := rt.o.Peers.Term(ping, node)
		done()
		if err != nil {
			return
		}
	}
}

// lentBody lends a request's body to an HTTP transport, which may still be reading when an early response arrives.
// A handler must not return while its body is read.
type lentBody struct {
	done <-chan struct{}

	mu   sync.Mutex
	body io.Reader // nil once reclaimed
	err  error
}

func (b *lentBody) Read(p []byte) (n int, err error) {
	b.mu.Lock()
	if b.body == nil {
		b.mu.Unlock()
		<-b.done // an error would close the connection before the response is read
		return 0, io.ErrClosedPipe
	}
	defer b.mu.Unlock()
	n, b.err = b.body.Read(p)
	return n, b.err
}

// reclaim waits for a read in progress, prevents further reads, and returns the error of the last one.
func (b *lentBody) reclaim() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.body = nil
	return b.err
}
