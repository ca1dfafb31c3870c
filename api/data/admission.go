package data

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"loggia/api/authn"
	"loggia/api/respond"
	"loggia/gallery"
)

// Limits for each route that reads image data. A queued request costs only its connection: its body is not read yet.
const (
	maxActiveReads = 192
	maxQueuedReads = 1024             // for each principal
	maxQueueTime   = 30 * time.Second // clients time out after 1 minute of silence
)

// admission limits concurrent requests. A free slot goes to the oldest request of the principal that holds the fewest.
type admission struct {
	mu     sync.Mutex
	free   int
	active map[gallery.PrincipalID]int
	queue  []*waiter
}

type waiter struct {
	principal gallery.PrincipalID
	admitted  chan struct{}
}

func newAdmission(slots int) *admission {
	return &admission{free: slots, active: map[gallery.PrincipalID]int{}}
}

// admit wraps a handler in its own admission queue.
func (h *handler) admit(next http.HandlerFunc) http.HandlerFunc {
	a := newAdmission(maxActiveReads)
	return func(w http.ResponseWriter, r *http.Request) {
		principal, _ := authn.From(r.Context())
		if !a.acquire(r.Context(), principal.ID) {
			w.Header().Set("Retry-After", "2")
			w.Header().Set("Connection", "close") // idle connections cost memory too
			respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrLimit, Op: "read disk",
				Message: "the node has too many readers; retry in 2 seconds"})
			return
		}
		defer a.release(principal.ID)
		next(w, r)
	}
}

func (a *admission) acquire(ctx context.Context, principal gallery.PrincipalID) bool {
	w := &waiter{principal, make(chan struct{})}
	if !a.enqueue(w) {
		return false
	}
	select {
	case <-w.admitted:
		return true
	case <-ctx.Done():
	case <-time.After(maxQueueTime):
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.dequeue(w) // it may have been admitted meanwhile
}

func (a *admission) enqueue(w *waiter) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	queued := 0
	for _, other := range a.queue {
		if other.principal == w.principal {
			queued++
		}
	}
	if queued >= maxQueuedReads {
		return false
	}
	a.queue = append(a.queue, w)
	a.admitNext()
	return true
}

func (a *admission) dequeue(w *waiter) bool {
	i := slices.Index(a.queue, w)
	if i >= 0 {
		a.queue = slices.Delete(a.queue, i, i+1)
	}
	return i >= 0
}

func (a *admission) release(principal gallery.PrincipalID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.free++
	if a.active[principal]--; a.active[principal] == 0 {
		delete(a.active, principal)
	}
	a.admitNext()
}

func (a *admission) admitNext() {
	if a.free == 0 || len(a.queue) == 0 {
		return
	}
	w := slices.MinFunc(a.queue, func(x, y *waiter) int { return a.active[x.principal] - a.active[y.principal] })
	a.dequeue(w)
	a.free--
	a.active[w.principal]++
	close(w.admitted)
}
