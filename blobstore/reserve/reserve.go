// Package reserve monitors a store's free space, and rejects writes before the disk is actually full.
package reserve

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"loggia/blobstore"
	"loggia/internal/failure"
	"loggia/internal/printable"
)

// Options configures the free space to keep and the polling interval.
type Options struct {
	Floor    int64         // bytes that stay free; 0 means 1 GiB
	Interval time.Duration // between polls; 0 means 15 s
	Now      func() time.Time
	Changed  func() // if set, called when State.AtFloor changes
}

// Validate rejects negative values.
func (o Options) Validate() error {
	if o.Floor < 0 || o.Interval < 0 {
		return errors.New("reserve: the floor and interval must not be negative")
	}
	return nil
}

// defaultFloor leaves working space for the file system and for garbage collection.
const defaultFloor = 1 << 30

// State is the last known space of a store.
type State struct {
	Capacity blobstore.Capacity `json:"capacity"` // Free is as of Checked, minus later and pending writes
	Floor    int64              `json:"floor"`    // bytes
	Checked  time.Time          `json:"checked"`  // time of the last poll
	// AtFloor means that the floor refuses writes.
	AtFloor bool `json:"atFloor,omitempty"`
}

// Store rejects writes that would leave less free space than the floor.
type Store struct {
	next    blobstore.Store
	o       Options
	polling chan struct{} // semaphore: one Capacity request at a time

	mu       sync.Mutex
	capacity blobstore.Capacity // the result of the last successful poll
	checked  time.Time
	pending  int64 // bytes of puts in progress, which capacity may or may not include
	written  int64 // bytes of all puts that have ended
	included int64 // the value of written when that poll began
	denied   int64 // size of the last write that the floor refused; 0 once it would fit
	stale    bool  // the last poll has failed
	atFloor  bool  // as last passed to Options.Changed
}

// New decorates next. No write is rejected until Run or Check has polled the store.
func New(next blobstore.Store, o Options) *Store {
	if o.Floor == 0 {
		o.Floor = defaultFloor
	}
	if o.Interval == 0 {
		o.Interval = 15 * time.Second
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Store{next: next, o: o, polling: make(chan struct{}, 1)}
}

// Run polls immediately and then once per interval, until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	tick := time.NewTicker(s.o.Interval)
	defer tick.Stop()
	for {
		s.Check(ctx)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// Check polls the store once, with the interval as its timeout, and returns the state. A failed poll leaves the
// last capacity in place.
func (s *Store) Check(ctx context.Context) State {
	began := s.o.Now()
	before := s.writtenSoFar()
	bounded, cancel := context.WithTimeout(ctx, s.o.Interval)
	defer cancel()
	c, err := s.poll(bounded)
	if ctx.Err() != nil {
		return s.State()
	}
	s.update(func() {
		s.checked = began
		s.stale = err != nil
		if err == nil {
			s.capacity = c
			s.included = before // writes that finished during this poll still count until the next one
		}
	})
	return s.State()
}

// poll requests the capacity. It returns when ctx ends even if the request hangs, as it can on a network file system
// whose server is down. At most one request is in flight.
func (s *Store) poll(ctx context.Context) (blobstore.Capacity, error) {
	select {
	case s.polling <- struct{}{}:
	case <-ctx.Done():
		return blobstore.Capacity{}, ctx.Err()
	}
	type answer struct {
		c   blobstore.Capacity
		err error
	}
	came := make(chan answer, 1)
	go func() {
		c, err := s.next.Capacity(ctx)
		<-s.polling
		came <- answer{c, err}
	}()
	select {
	case a := <-came:
		return a.c, a.err
	case <-ctx.Done():
		return blobstore.Capacity{}, ctx.Err()
	}
}

func (s *Store) writtenSoFar() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.written
}

// update calls change under the lock, and reports if the floor is reached or left.
func (s *Store) update(change func()) {
	s.mu.Lock()
	change()
	if s.denied <= s.roomLocked() {
		s.denied = 0
	}
	changed := s.atFloor != s.atFloorLocked()
	s.atFloor = s.atFloorLocked()
	s.mu.Unlock()
	if changed && s.o.Changed != nil {
		s.o.Changed()
	}
}

// atFloorLocked reports whether the floor is reached. A rejected write counts too, because writes stop short of the
// floor and never use up the space exactly.
func (s *Store) atFloorLocked() bool {
	return s.capacity.Known && (s.roomLocked() <= 0 || s.denied > 0)
}

// roomLocked returns the bytes that may still be written.
func (s *Store) roomLocked() int64 { return s.freeLocked() - s.o.Floor }

// freeLocked returns a lower bound of the free space.
func (s *Store) freeLocked() int64 { return s.capacity.Free - (s.written - s.included) - s.pending }

func (s *Store) stateLocked() State {
	st := State{
		Capacity: s.capacity,
		Floor:    s.o.Floor,
		Checked:  s.checked,
		AtFloor:  s.atFloorLocked(),
	}
	if st.Capacity.Known {
		st.Capacity.Free = max(0, s.freeLocked())
	}
	return st
}

// State returns the last known state of the store, without polling it.
func (s *Store) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stateLocked()
}

// refuseLocked returns ErrFull if n more bytes would leave less free space than the floor.
func (s *Store) refuseLocked(n int64) error {
	if s.capacity.Known && n > s.roomLocked() {
		free := printable.Size(max(0, s.freeLocked()))
		floor := printable.Size(s.o.Floor)
		return failure.New(fmt.Errorf("%w: %s free, %s reserved", blobstore.ErrFull, free, floor), "")
	}
	return nil
}
