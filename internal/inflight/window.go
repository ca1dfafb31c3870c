package inflight

import (
	"context"
	"sync"
)

// Allowance is the part of the process's budget that pays for one transfer's requests.
type Allowance interface {
	// Another reserves what one more request needs, beside those that are open. It does not block.
	Another(open int) bool
	// Return gives back one reservation.
	Return()
}

// Window limits the requests of one transfer to what its Link needs and its Allowance pays for. The first request is
// always possible. A Window is safe for concurrent use.
type Window struct {
	link      *Path
	floor     int
	allowance Allowance

	mu   sync.Mutex
	open int
	wake chan struct{} // closed when a slot may be free; nil if nobody waits
}

// NewWindow returns a window that starts with floor slots. If link is nil, it keeps that size. allowance may be nil.
func NewWindow(link *Path, floor int, allowance Allowance) *Window {
	return &Window{link: link, floor: floor, allowance: allowance}
}

// Size returns the number of slots that the link justifies.
func (w *Window) Size() int { return w.link.Requests(w.floor) }

// Open returns the number of slots in use.
func (w *Window) Open() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.open
}

// Acquire waits for a slot, which the caller must release.
func (w *Window) Acquire(ctx context.Context) error {
	for ctx.Err() == nil {
		wake := w.tryAcquire()
		if wake == nil {
			return nil
		}
		select {
		case <-wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// tryAcquire takes a slot and returns nil, or returns the channel to wait on.
func (w *Window) tryAcquire() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open == 0 || w.link.Admits(w.floor, w.open) && (w.allowance == nil || w.allowance.Another(w.open)) {
		w.open++
		return nil
	}
	if w.wake == nil {
		w.wake = make(chan struct{})
	}
	return w.wake
}

// Release frees a slot.
func (w *Window) Release() {
	w.mu.Lock()
	w.open--
	if w.open > 0 && w.allowance != nil {
		w.allowance.Return()
	}
	w.mu.Unlock()
	w.Refresh()
}

// Refresh lets waiting callers use the slots that new measurements have added.
func (w *Window) Refresh() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.wake != nil && w.open < w.Size() {
		close(w.wake)
		w.wake = nil
	}
}

// Slot describes a request to the code that sends it, which may be several interfaces away from the transfer.
type Slot struct {
	Request *Request // is told of refusals and timeouts; may be nil
	Window  int      // requests in flight, if they are more than usual; otherwise 0
	Extra   bool     // the request is beyond the floor of its window
}

type slotKey struct{}

// WithSlot returns a context for one request.
func WithSlot(ctx context.Context, s Slot) context.Context {
	return context.WithValue(ctx, slotKey{}, s)
}

// SlotOf returns the argument of WithSlot, or the zero value.
func SlotOf(ctx context.Context) Slot {
	s, _ := ctx.Value(slotKey{}).(Slot)
	return s
}
