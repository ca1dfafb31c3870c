package limit

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"loggia/blobstore"
	"loggia/internal/inflight"
)

const (
	// minWindow is the size below which a window does not shrink, so that a small request can run while a large one is open.
	minWindow = 2
	// timeoutAfter is how long a request must have run for its failure to count as a timeout.
	timeoutAfter = 10 * time.Second
)

// window limits the concurrent reads or writes of a store, and queues the excess requests. Its link estimates how many
// requests the store accepts at once. A window is safe for concurrent use.
type window struct {
	most int
	link *inflight.Path

	mu       sync.Mutex
	inFlight int
	waiters  list.List // of chan struct{}, closed to grant a slot; oldest first
}

func (w *window) size() int { return max(min(minWindow, w.most), w.link.Limit(w.most)) }

// acquire takes a slot, or fails with the context's error.
func (w *window) acquire(ctx context.Context) (*slot, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	w.mu.Lock()
	w.serve()
	if w.inFlight < w.size() && w.waiters.Len() == 0 {
		w.inFlight++
		w.mu.Unlock()
		return w.newSlot(), nil
	}
	ready := make(chan struct{})
	entry := w.waiters.PushBack(ready)
	w.mu.Unlock()

	select {
	case <-ready:
		return w.newSlot(), nil
	case <-ctx.Done():
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-ready: // the slot was granted concurrently
		w.inFlight--
		w.serve()
	default:
		w.waiters.Remove(entry)
	}
	return nil, ctx.Err()
}

func (w *window) newSlot() *slot { return &slot{w: w, began: time.Now(), request: w.link.Begin()} }

// serve grants free slots to the oldest waiters. The caller must hold w.mu.
func (w *window) serve() {
	for e := w.waiters.Front(); e != nil && w.inFlight < w.size(); e = w.waiters.Front() {
		w.inFlight++
		close(w.waiters.Remove(e).(chan struct{}))
	}
}

// state returns the number of open requests and the window size.
func (w *window) state() (inFlight, size int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.inFlight, w.size()
}

// slot is one request in flight. The methods of a nil slot do nothing.
type slot struct {
	w       *window
	began   time.Time
	request *inflight.Request
	ended   bool // guarded by w.mu
}

// release frees the slot. It is idempotent.
func (s *slot) release() {
	if s == nil {
		return
	}
	w := s.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.ended {
		return
	}

	s.ended = true
	s.request.End()
	w.inFlight--
	w.serve()
}

// delivered adds the bytes that the request has transferred to the link's throughput measurement.
func (s *slot) delivered(bytes int) {
	if s != nil && bytes > 0 {
		s.request.Add(bytes)
	}
}

// failed reports err to the link if it is a sign of an overloaded store: throttling, or a timeout.
func (s *slot) failed(err error) {
	switch {
	case s == nil:
	case errors.Is(err, blobstore.ErrThrottled):
		s.request.Overloaded()
	case errors.Is(err, blobstore.ErrUnavailable) && time.Since(s.began) >= timeoutAfter:
		s.request.TimedOut()
	}
}
