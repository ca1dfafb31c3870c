package chunks

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/tally"
)

const (
	// maxQueued limits the waiting requests of a tenant. Each costs only its connection, because its body is not read yet.
	maxQueued = 1024
	// maxQueueTime is below the 1 minute of silence after which clients time out.
	maxQueueTime     = 30 * time.Second
	standstillFactor = 10
	// keptPerSlot limits the refused requests whose connections stay open for their retry, at about 50 KiB each.
	keptPerSlot   = 10
	minRetryAfter = 2 * time.Second
)

// readQueue admits the requests of one route that reads image data.
type readQueue struct {
	slots   *admission.Limiter
	waiting tally.Counts // by tenant
	last    atomic.Pointer[passage]
	kept    chan struct{} // semaphore; see keptPerSlot
}

// passage is the last request that has left a queue, or the first that has entered it.
type passage struct{ arrived, left time.Time }

// expectedWait estimates the time in the queue. While the queue stands still, the estimate grows quickly.
func (p *passage) expectedWait() time.Duration {
	return p.left.Sub(p.arrived) + standstillFactor*time.Since(p.left)
}

func newReadQueue(capacity int) *readQueue {
	q := &readQueue{slots: admission.New(admission.Options{
		Capacity:     int64(capacity),
		Headroom:     true,
		MaxWait:      maxQueueTime,
		MaxQueued:    maxQueued * 7 / 8, // one user leaves room for the tenant's others
		StallTimeout: admission.StallTimeout,
	})}
	q.kept = make(chan struct{}, keptPerSlot*capacity)
	q.last.Store(&passage{time.Now(), time.Now()})
	return q
}

// acquire waits for a slot, or returns when to try again. If the queue is full, that is as long as requests wait in it.
// An earlier return would only be refused again.
func (q *readQueue) acquire(ctx context.Context) (slot *admission.Slot, retryAfter time.Duration) {
	request := admission.RequestFor(ctx, 1)
	arrived := time.Now()
	if q.slots.Queued() == 0 {
		q.last.Store(&passage{arrived, arrived})
	}
	waiting := q.waiting.Add(request.Owner.Tenant, 1)
	defer q.waiting.Add(request.Owner.Tenant, -1)
	if waiting <= maxQueued {
		slot, _ = q.slots.Acquire(ctx, request)
	}

	timedOut := time.Since(arrived) >= maxQueueTime
	if slot == nil && !timedOut {
		return nil, max(minRetryAfter, min(maxQueueTime, q.last.Load().expectedWait()))
	}
	if 2*q.waiting.Of(request.Owner.Tenant) > int64(q.slots.Queued()) { // a tenant with few requests overtakes the queue
		q.last.Store(&passage{arrived, time.Now()})
	}
	return slot, minRetryAfter
}

// keepConnection reports whether a refused request's connection may stay open until the retry. That costs memory, but
// thousands of new TLS handshakes would delay all other clients.
func (q *readQueue) keepConnection(w http.ResponseWriter, r *http.Request, retryAfter time.Duration) bool {
	select {
	case q.kept <- struct{}{}:
	default:
		return false
	}
	defer time.AfterFunc(retryAfter, func() { <-q.kept })
	_, err := io.Copy(io.Discard, respond.Body(w, r, maxAsks))
	return err == nil
}

// admit runs a handler once the queue has admitted the request.
func (h *Handler) admit(q *readQueue, next http.HandlerFunc, w http.ResponseWriter, r *http.Request) {
	w, r = respond.Watch(w, r, respond.OwnerOf(r.Context()))
	slot, retryAfter := q.acquire(r.Context())
	if slot == nil {
		seconds := int(retryAfter / time.Second)
		w.Header().Set("Retry-After", strconv.Itoa(seconds))
		if !q.keepConnection(w, r, retryAfter) {
			w.Header().Set("Connection", "close")
		}
		respond.Error(h.log, w, r, &gallery.Error{
			Kind:    gallery.ErrLimit,
			Op:      "read disk",
			Message: fmt.Sprintf("the node has too many readers; retry in %d seconds", seconds),
		})
		return
	}
	defer slot.Release()
	next(w, r)
}
