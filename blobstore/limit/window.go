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

// Window parameters, in requests. Requests beyond the store's capacity only queue there. As in TCP Vegas, the window
// grows while few requests are queued and shrinks when many are. A throttling response halves it. Growing
// takes a round trip per request, so the window of a distant store starts from what package inflight allows.
const (
	initialWindow = 8
	minWindow     = 2 // a single request cannot show whether two would be faster
	fewWaiting    = 3
	manyWaiting   = 6

	// requestCost is the fixed cost of a request, in bytes. It makes the latencies of different sizes comparable.
	requestCost = 1 << 20
	// latencyFloor is the latency below which nothing counts as queueing. Such small differences come from local CPU
	// load.
	latencyFloor = 10 * time.Millisecond

	// bestTimeTTL is how long the best latency is remembered, in two halves. It expires because the network path may
	// change.
	bestTimeTTL = time.Minute
	// idleTime is how long a window must be unused before it may return to the size that its link justifies, even if
	// queueing at the store had shrunk it.
	idleTime = 2 * time.Second
)

// window limits concurrent reads or writes, and adapts the limit to the store's responses. It is safe for concurrent use.
//
// Invariants: 1 <= size <= most; inFlight <= size, except just after the window shrinks; callers wait only while inFlight
// >= int(size).
type window struct {
	most int
	link inflight.Link

	mu       sync.Mutex
	size     float64
	inFlight int
	waiters  list.List // of chan struct{}, closed to grant a slot; oldest first
	halved   time.Time // time of the last halving
	best     [2]time.Duration
	rotated  time.Time // when best[0] became best[1]; 0: nothing was measured
	granted  int       // the highest size that the link has justified since the window was last idle
	used     time.Time // when a slot was last released
}

func newWindow(most int) *window {
	return &window{most: most, size: float64(min(initialWindow, most))}
}

// acquire takes a slot, or fails with the context's error.
func (w *window) acquire(ctx context.Context) (*slot, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	w.mu.Lock()
	w.widen()
	if w.inFlight < int(w.size) && w.waiters.Len() == 0 {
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

// widen raises the window when the link justifies more than it did before, unless the store has recently throttled. It
// allows twice what one transfer needs, so that other requests do not queue behind it. w.mu is held.
func (w *window) widen() {
	if w.inFlight == 0 && time.Since(w.used) > idleTime {
		w.granted = 0
	}
	n := min(w.most, 2*w.link.Allowed(initialWindow/2))
	if n <= max(w.granted, initialWindow) || time.Since(w.halved) < bestTimeTTL {
		return
	}
	w.granted = n
	w.size = max(w.size, float64(n))
	w.serve()
}

// serve grants free slots to the oldest waiters. w.mu is held.
func (w *window) serve() {
	for e := w.waiters.Front(); e != nil && w.inFlight < int(w.size); e = w.waiters.Front() {
		w.inFlight++
		close(w.waiters.Remove(e).(chan struct{}))
	}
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
	w.used = time.Now()
	w.inFlight--
	w.serve()
}

// observe adapts the window to the outcome of a request that sent this many bytes. Calling it is optional.
func (s *slot) observe(bytes int, err error) {
	if s == nil {
		return
	}
	w := s.w
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	switch {
	case errors.Is(err, blobstore.ErrThrottled):
		s.request.Overloaded()
		if s.began.After(w.halved) { // concurrent requests halve the window only once
			w.size, w.halved = max(w.least(), w.size/2), now
		}
	case err == nil:
		s.request.Add(bytes)
		w.widen()
		w.measure(now, now.Sub(s.began)*requestCost/time.Duration(bytes+requestCost))
		w.serve()
	}
}

func (w *window) least() float64 { return float64(min(minWindow, w.most)) }

// measure adapts the window to a latency that is normalized to an empty request. w.mu is held.
func (w *window) measure(now time.Time, took time.Duration) {
	took = max(took, 1)
	if w.rotated.IsZero() {
		w.best, w.rotated = [2]time.Duration{took, took}, now
	}
	if now.Sub(w.rotated) > bestTimeTTL/2 {
		w.best, w.rotated = [2]time.Duration{took, w.best[0]}, now
	}
	w.best[0] = min(w.best[0], took)
	waiting := w.size * (1 - float64(max(latencyFloor, min(w.best[0], w.best[1])))/float64(took))
	switch {
	case waiting < fewWaiting && w.inFlight >= int(w.size):
		w.size = min(float64(w.most), w.size+1/w.size)
	case waiting > manyWaiting:
		w.size = max(w.least(), w.size-1/w.size)
	}
}

// state returns the number of open requests and the window size.
func (w *window) state() (inFlight, size int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.inFlight, int(w.size)
}
