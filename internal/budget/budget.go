// Package budget divides the memory, cores and connections of a process among its transfers.
//
// A process has one Budget, and passes it to each transfer. The transfer joins it with the least memory that it can work
// with, and takes more only while that stays within an equal share.
package budget

import (
	"context"
	"os"
	"runtime"
	"sync"

	"loggia/internal/admission"
	"loggia/internal/inflight"
)

const (
	// requestsPerCore sets the widest window of a transfer. One core cannot process what more connections would carry.
	requestsPerCore = 16
	// minConnections is left to the transfers even if the process may open few files.
	minConnections = 4
	// maxBorrowers is how many transfers can join without memory while another holds all of it. Each is charged 1 byte.
	maxBorrowers = 1 << 10
	// A reserve has 1/reserveShare of its parent's memory, up to maxReserve bytes.
	reserveShare = 4
	maxReserve   = 32 << 20
)

// Limits is what the transfers of a process may use together.
type Limits struct {
	Memory      int64 // bytes of buffers
	Cores       int
	Descriptors int          // the limit on open files of the whole process; 0 if there is none
	CPU         inflight.CPU // nil assumes idle cores
}

// Budget hands out shares of its Limits. It is safe for concurrent use. A nil Budget stands for Alone.
type Budget struct {
	limits Limits
	live   bool // the limit on open files is read for each use, because prlimit can change it
	memory *admission.Limiter
	parent *Budget // of a reserve

	mu        sync.Mutex
	transfers int // that have joined, or wait to
}

// New returns a budget of which nothing is used.
func New(l Limits) *Budget {
	return &Budget{limits: l, memory: admission.New(admission.Options{Capacity: l.Memory + maxBorrowers})}
}

// OfProcess returns the budget of this process. A node takes its cores and connections from it, and has pools for memory.
var OfProcess = sync.OnceValue(func() *Budget {
	l := machineLimits()
	l.CPU = machineCPU()
	b := New(l)
	b.live = true
	return b
})

// Alone returns a budget for a transfer that has the machine to itself. It does not watch the CPU load.
func Alone() *Budget { return New(machineLimits()) }

func machineLimits() Limits {
	return Limits{Memory: clientBuffers(clientMemory(os.DirFS("/"))), Cores: runtime.GOMAXPROCS(0), Descriptors: descriptorLimit()}
}

// NewReserve returns a budget for urgent transfers, which never wait for those of b. Such a transfer joins b if that is
// possible at once. Otherwise it gets memory beyond b's limit, and waits only for other transfers of the same reserve.
func (b *Budget) NewReserve() *Budget {
	limits := b.limits
	limits.Memory = min(maxReserve, limits.Memory/reserveShare)
	reserve := New(limits)
	reserve.live = b.live
	reserve.parent = b
	return reserve
}

// Cores returns how many goroutines can compute at once.
func (b *Budget) Cores() int {
	if b == nil {
		return runtime.GOMAXPROCS(0)
	}
	return b.limits.Cores
}

// Descriptors returns how many files the process may have open, or 0 if that is unknown.
func (b *Budget) Descriptors() int {
	if b == nil {
		return 0
	}
	if b.live {
		return descriptorLimit()
	}
	return b.limits.Descriptors
}

// Connections returns how many requests to one server the process may have open, up to most. They may use an eighth of its
// descriptors.
func (b *Budget) Connections(most int) int {
	if n := b.Descriptors(); n > 0 {
		return min(most, max(minConnections, n/8))
	}
	return most
}

// NewPath returns a path whose window starts at floor, and can widen as far as the cores and connections allow.
func (b *Budget) NewPath(floor int) *inflight.Path {
	o := inflight.Options{Floor: floor, Ceiling: b.Connections(min(inflight.Max, requestsPerCore*b.Cores()))}
	if b != nil {
		o.CPU = b.limits.CPU
	}
	return inflight.NewPath(o)
}

// Join waits until a transfer can have the given bytes of memory, or all of it if the budget is smaller. The caller must
// close the share.
func (b *Budget) Join(ctx context.Context, memory int64) (*Share, error) {
	if b == nil {
		b = Alone()
	}
	if b.parent != nil {
		if share := b.parent.tryJoin(memory); share != nil {
			return share, nil
		}
	}
	memory = max(1, min(memory, b.limits.Memory))

	b.count(1)
	slot, err := b.memory.Acquire(ctx, admission.Request{Weight: memory})
	if err != nil {
		b.count(-1)
		return nil, err
	}
	return &Share{budget: b, slot: slot, held: memory}, nil
}

// tryJoin is Join without waiting. It returns nil if the memory is not free.
func (b *Budget) tryJoin(memory int64) *Share {
	memory = max(1, min(memory, b.limits.Memory))
	slot, err := b.memory.TryAcquire(admission.Request{Weight: memory})
	if err != nil {
		return nil
	}
	b.count(1)
	return &Share{budget: b, slot: slot, held: memory}
}

// count changes the number of transfers and returns it.
func (b *Budget) count(by int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.transfers += by
	return max(1, b.transfers)
}

// Share is what one transfer holds of a Budget. It is safe for concurrent use.
type Share struct {
	budget *Budget
	slot   *admission.Slot

	mu     sync.Mutex
	held   int64 // bytes
	closed bool
}

// Held returns the bytes of memory that the transfer holds.
func (s *Share) Held() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held
}

// Workers returns the transfer's current share of the cores, which is at least 1.
func (s *Share) Workers() int { return max(1, s.budget.Cores()/s.budget.count(0)) }

// Grow takes more memory if it is free and the transfer stays within an equal share. It does not block.
func (s *Share) Grow(bytes int64) bool { return s.grow(bytes, 1) }

// Take takes memory for up to n workers of the given size, and returns how many it got. The transfer keeps it to the end,
// so Take stops at half of an equal share, and leaves the rest for requests and for later transfers.
func (s *Share) Take(n int, bytes int64) (taken int) {
	for taken < n && s.grow(bytes, 2) {
		taken++
	}
	return taken
}

func (s *Share) grow(bytes, divisor int64) bool {
	// An eighth stays free, so that a new transfer need not wait for the requests of others to end.
	equal := s.budget.limits.Memory / 8 * 7 / int64(s.budget.count(0))

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held+bytes > equal/divisor || !s.slot.Resize(s.held+bytes) {
		return false
	}
	s.held += bytes
	return true
}

// Shrink returns memory that Grow has taken.
func (s *Share) Shrink(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held -= bytes
	s.slot.Resize(s.held)
}

// Close returns all that the transfer holds. It is idempotent.
func (s *Share) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.closed = true
		s.slot.Release()
		s.budget.count(-1)
	}
}

// Requests returns the allowance for a window whose requests each need a connection and the given bytes of memory.
func (s *Share) Requests(bytes int64) inflight.Allowance { return requests{s, bytes} }

type requests struct {
	share *Share
	bytes int64
}

func (r requests) Another(open int) bool {
	b := r.share.budget
	return open < b.Connections(inflight.Max*b.count(0))/b.count(0) && r.share.Grow(r.bytes)
}

func (r requests) Return() { r.share.Shrink(r.bytes) }
