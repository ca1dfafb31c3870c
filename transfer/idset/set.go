// Package idset provides a map from chunk ids to numbers that spills to disk when it outgrows memory.
package idset

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
)

const (
	// DefaultLimit is the number of entries kept in memory, which take about 16 MiB.
	DefaultLimit = 1 << 18
	// fanin is how many runs of one level are merged into a run of the next level. With DefaultLimit, the 16 million
	// chunks of a 1 TiB disk need at most 3 levels of at most 3 runs each, and every entry is written 3 times.
	fanin = 4

	// Every set may keep reserveStep entries in memory. For more, it reserves steps of that size from sharedLimit,
	// which all sets of the process share. That bounds the memory of concurrent transfers without slowing a single one.
	reserveStep = 1 << 15
	sharedLimit = 2 * DefaultLimit
)

// sharedReserved is how much of sharedLimit the open sets of the process have reserved.
var sharedReserved atomic.Int64

// ErrClosed is returned after Close.
var ErrClosed = errors.New("id set is closed")

// Set maps chunk ids to values. It keeps a limited number of entries in memory and spills the rest to sorted runs in
// unlinked temporary files. Spilled entries cost 12 bytes of memory per 102, and up to 8 MiB for filters that spare
// most reads for an absent id. It is safe for concurrent use.
type Set struct {
	dir   string
	limit int

	mu     sync.RWMutex
	memory idmap.Map[uint64]
	runs   []*run // oldest first, with non-increasing levels
	spills int    // how often memory has moved to a run
	closed bool

	reserved int // entries that this set has reserved from sharedLimit
}

// New returns an empty set that spills to dir above limit entries, or earlier while other sets of the process are large.
// The defaults are os.TempDir and DefaultLimit.
func New(dir string, limit int) *Set {
	if limit <= 0 {
		limit = DefaultLimit
	}
	return &Set{dir: dir, limit: limit}
}

// Add sets or replaces the value of id. If writing a temporary file fails, the set keeps its previous contents.
func (s *Set) Add(id chunk.ID, value uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.add(id, value)
}

// AddNew atomically adds id if it is absent, and reports whether it did.
// Concurrent calls search the temporary files in parallel.
func (s *Set) AddNew(id chunk.ID, value uint64) (bool, error) {
	s.mu.RLock()
	spills := s.spills
	_, ok, err := s.get(id)
	s.mu.RUnlock()
	if ok || err != nil {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.spills == spills { // whatever was added in the meantime is in memory
		ok = s.memory.Has(id)
	} else {
		_, ok, err = s.get(id)
	}
	if ok || err != nil {
		return false, err
	}
	return true, s.add(id, value)
}

func (s *Set) add(id chunk.ID, value uint64) error {
	if s.closed {
		return ErrClosed
	}
	if s.memory.Len() >= s.limit || !s.hasRoom() {
		if err := s.spill(); err != nil {
			return err
		}
	}
	s.memory.Set(id, value)
	return nil
}

// hasRoom reports whether another entry may stay in memory, and reserves more of sharedLimit if necessary.
func (s *Set) hasRoom() bool {
	if s.memory.Len() < reserveStep+s.reserved {
		return true
	}
	if sharedReserved.Add(reserveStep) > sharedLimit {
		sharedReserved.Add(-reserveStep)
		return false
	}
	s.reserved += reserveStep
	return true
}

// Get returns the value of id. It fails with ErrClosed or an error from the temporary files.
func (s *Set) Get(id chunk.ID) (value uint64, ok bool, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.get(id)
}

func (s *Set) get(id chunk.ID) (uint64, bool, error) {
	if s.closed {
		return 0, false, ErrClosed
	}
	if v, ok := s.memory.Get(id); ok {
		return v, true, nil
	}
	for _, r := range slices.Backward(s.runs) {
		if v, ok, err := r.get(id); ok || err != nil {
			return v, ok, err
		}
	}
	return 0, false, nil
}

// Each calls fn for every id in no particular order, and stops at fn's first error. An id that was added again after
// being spilled may be repeated. Each blocks additions, so fn must not wait for a goroutine that adds.
func (s *Set) Each(fn func(id chunk.ID) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return ErrClosed
	}
	for _, r := range s.runs {
		if err := r.each(fn); err != nil {
			return err
		}
	}
	for id := range s.memory.All() {
		if err := fn(id); err != nil {
			return err
		}
	}
	return nil
}

// Len returns the number of entries; an id added again after it was spilled may count more than once until its runs are
// merged.
func (s *Set) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	n := s.memory.Len()
	for _, r := range s.runs {
		n += r.count
	}
	return n
}

// Close frees memory and files. It may be called twice.
func (s *Set) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.memory = idmap.Map[uint64]{}
	sharedReserved.Add(-int64(s.reserved))
	s.reserved = 0
	var errs []error
	for _, r := range s.runs {
		errs = append(errs, r.close())
	}
	s.runs = nil
	return errors.Join(errs...)
}

// spill moves the entries in memory to a run, and merges runs where a level is full.
func (s *Set) spill() error {
	r, err := writeRun(s.dir, &s.memory)
	if err != nil {
		return err
	}
	s.runs = append(s.runs, r)
	s.memory.Clear()
	s.spills++
	for {
		n := len(s.runs)
		level := s.runs[n-1].level
		if n < fanin || s.runs[n-fanin].level != level {
			return nil
		}
		merged, err := mergeRuns(s.dir, s.runs[n-fanin:])
		if err != nil {
			return err
		}
		merged.level = level + 1
		for _, old := range s.runs[n-fanin:] {
			old.close()
		}
		s.runs = append(s.runs[:n-fanin], merged)
	}
}
