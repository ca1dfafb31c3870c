// Package reserve monitors a store's free space, and rejects writes before the disk is actually full.
package reserve

import (
	"context"
	"sync"
	"time"

	"loggia/blobstore"
	"loggia/internal/backoff"
)

// Options configures the free space to keep.
type Options struct {
	Floor   int64  // bytes that stay free; 0 means 1 GiB
	Changed func() // if set, called after each poll and each refused write; it must not block or call the Store
}

// pollInterval is the time between polls, and the timeout of each.
const pollInterval = 15 * time.Second

// defaultFloor leaves working space for the file system and for garbage collection.
const defaultFloor = 1 << 30

// State is the last known space of a store.
type State struct {
	Capacity blobstore.Capacity // Free is as of the last poll, minus later and pending writes
	Floor    int64              // bytes
	// AtFloor means that the floor refuses writes.
	AtFloor bool
}

// Store rejects writes that would leave less free space than the floor.
type Store struct {
	blobstore.Store
	o       Options
	polling chan struct{} // semaphore: one Capacity request at a time

	mu       sync.Mutex
	capacity blobstore.Capacity // the result of the last successful poll
	checked  time.Time
	pending  int64 // bytes of puts in progress, which capacity may or may not include
	written  int64 // bytes of all puts that have ended
	included int64 // the value of written when that poll began
	denied   int64 // size of the last write that the floor refused; 0 once it would fit
}

// New decorates next. No write is rejected until Run or Check has polled the store.
func New(next blobstore.Store, o Options) *Store {
	if o.Floor == 0 {
		o.Floor = defaultFloor
	}
	if o.Changed == nil {
		o.Changed = func() {}
	}
	return &Store{Store: next, o: o, polling: make(chan struct{}, 1)}
}

// Run polls immediately and then after each interval, until ctx ends.
func (s *Store) Run(ctx context.Context) {
	for ctx.Err() == nil {
		s.Check(ctx)
		_ = backoff.Sleep(ctx, pollInterval)
	}
}

// Check polls the store once and returns the state. A failed poll leaves the last capacity in place. Check returns
// after its timeout even if the request hangs, as it can on a network file system whose server is down.
func (s *Store) Check(ctx context.Context) State {
	ctx, done := context.WithTimeout(ctx, pollInterval)
	defer done()
	select {
	case s.polling <- struct{}{}:
		go func() {
			s.poll(ctx)
			<-s.polling
			done()
		}()
		<-ctx.Done()
	case <-ctx.Done():
	}
	return s.State()
}

func (s *Store) poll(ctx context.Context) {
	s.mu.Lock()
	began, before := time.Now(), s.written
	s.mu.Unlock()
	c, err := s.Capacity(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.checked = began
	if err == nil {
		s.capacity = c
		s.included = before // writes that finished during this poll still count until the next one
		s.forgetRefusalLocked()
		s.o.Changed()
	}
}

// forgetRefusalLocked ends the effect of a refused write once it would fit.
func (s *Store) forgetRefusalLocked() {
	if s.denied <= s.roomLocked() {
		s.denied = 0
	}
}

// roomLocked returns the bytes that may still be written.
func (s *Store) roomLocked() int64 { return s.freeLocked() - s.o.Floor }

// freeLocked returns a lower bound of the free space.
func (s *Store) freeLocked() int64 { return s.capacity.Free - (s.written - s.included) - s.pending }

// State returns the last known state of the store, without polling it.
func (s *Store) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := State{Capacity: s.capacity, Floor: s.o.Floor}
	if st.Capacity.Known {
		st.Capacity.Free = max(0, s.freeLocked())
		// A rejected write counts too, because writes stop short of the floor and never use up the space exactly.
		st.AtFloor = s.roomLocked() <= 0 || s.denied > 0
	}
	return st
}
