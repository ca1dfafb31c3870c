// Package buffer pools the memory of a process's transfers, so that together they stay within one budget.
package buffer

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"runtime"
	"slices"
	"sync"
	"weak"

	"loggia/internal/admission"
	"loggia/internal/budget"
)

// DefaultBudget is the memory of one process's transfers, in bytes.
const DefaultBudget = 64 << 20

// minClass is the smallest buffer, in bytes.
const minClass = 4 << 10

// ErrTooLarge is returned for a request that exceeds the pool's whole budget.
var ErrTooLarge = errors.New("buffer is larger than the pool's budget")

// Pool hands out buffers whose total size stays within its budget. Tenants share it fairly, and small requests cannot
// starve a large one. It is safe for concurrent use.
//
// A buffer that stays idle for a whole cycle of the garbage collector is dropped. Collections are frequent when the
// process nears its memory limit, so the buffers of finished work make room for other work.
//
// Goroutines that wait for a buffer while holding another can deadlock. Request all the memory for a step at once, or
// use an order that rules out cycles.
type Pool struct {
	budget int64
	shares *admission.Limiter // reserves each buffer's size from the budget
	spare  *Spare             // may be nil

	reserve *Pool // may be nil

	mu       sync.Mutex
	lent     int64                // bytes in use; lent + idle <= budget
	idle     int64                // bytes of the buffers in free
	free     map[int][]idleBuffer // by size class, oldest first
	cycle    int64                // calls of dropStale so far
	watching bool                 // dropStale is scheduled for after the next GC cycle
}

type idleBuffer struct {
	b     []byte
	since int64 // Pool.cycle when it was released
}

// New returns a pool that allocates on demand. A budget of 0 means DefaultBudget, and the minimum is 4 KiB.
func New(budget int64) *Pool {
	if budget <= 0 {
		budget = DefaultBudget
	}
	budget = max(budget, minClass)
	return &Pool{
		budget: budget,
		free:   make(map[int][]idleBuffer),
		shares: admission.New(admission.Options{Capacity: budget, StallTimeout: admission.StallTimeout}),
	}
}

// Budget returns the limit on the pool's total bytes, in use or idle.
func (p *Pool) Budget() int64 { return p.budget }

// Lent returns the number of bytes currently in use.
func (p *Pool) Lent() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lent
}

// Contended reports whether a caller of Get is waiting.
func (p *Pool) Contended() bool { return p.shares.Queued() > 0 }

// Get returns a buffer of n bytes, which is not cleared. It blocks until the budget allows it, or returns ctx's error.
// It returns ErrTooLarge without blocking. While stalled clients hold the budget, it lends spare memory instead.
func (p *Pool) Get(ctx context.Context, n int) (*Buffer, error) {
	reserve, _ := ctx.Value(reserveKey{p}).(*Pool)
	return p.getOrFrom(ctx, n, reserve, n)
}

func (p *Pool) get(ctx context.Context, n int) (*Buffer, error) {
	if n < 0 {
		return nil, fmt.Errorf("%w: %d bytes", ErrTooLarge, n)
	}
	if int64(n) > p.budget {
		return nil, fmt.Errorf("%w: %d of %d bytes", ErrTooLarge, n, p.budget)
	}
	c := int(min(int64(class(n)), p.budget))
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if ctx.Value(extraKey{}) != nil {
		if b := p.TryExtraFor(ctx, n); b != nil {
			return b, nil
		}
	}

	var borrowed *Buffer
	request := admission.RequestFor(ctx, int64(c))
	if p.spare != nil {
		request.Bypass = func() bool {
			borrowed = p.spare.try(n)
			return borrowed != nil
		}
	}
	slot, err := p.shares.Acquire(ctx, request)
	if borrowed != nil {
		return borrowed, nil
	}
	if err != nil {
		return nil, err
	}
	return p.lend(slot, c, n), nil
}

// Try is like Get but does not block. It returns nil if the budget is exhausted or other callers are waiting.
func (p *Pool) Try(n int) *Buffer { return p.TryFor(context.Background(), n) }

// TryFor is like Try, but charges the buffer to the client in ctx.
func (p *Pool) TryFor(ctx context.Context, n int) *Buffer {
	c := class(n)
	if n < 0 || int64(c) > p.budget {
		return nil
	}
	slot, err := p.shares.TryAcquire(admission.RequestFor(ctx, int64(c)))
	if err != nil {
		return nil
	}
	return p.lend(slot, c, n)
}

// class rounds a request of n bytes up to its size class. There are four classes per power of two, so at most 20% is
// wasted above minClass.
func class(n int) int {
	if n <= minClass {
		return minClass
	}
	step := 1 << max(0, bits.Len(uint(n-1))-3)
	return (n + step - 1) &^ (step - 1)
}

// take returns a buffer of class c or a larger idle one, and counts it as lent. It drops idle buffers to stay within
// the budget. The caller must hold p.mu, and slot must have weight c.
func (p *Pool) take(c int, slot *admission.Slot) []byte {
	if fit := p.fitting(c); fit == c || fit > 0 && slot.Resize(int64(fit)) {
		idle := p.free[fit]
		b := idle[len(idle)-1].b
		idle[len(idle)-1] = idleBuffer{}
		p.free[fit] = idle[:len(idle)-1]
		p.idle -= int64(fit)
		p.lent += int64(fit)
		return b
	}
	p.lent += int64(c)
	for other, idle := range p.free {
		if p.lent+p.idle <= p.budget {
			break
		}
		drop := min(len(idle), int((p.lent+p.idle-p.budget+int64(other)-1)/int64(other)))
		clear(idle[len(idle)-drop:])
		p.free[other] = idle[:len(idle)-drop]
		p.idle -= int64(drop) * int64(other)
	}
	return allocate(c)
}

func allocate(n int) []byte {
	b := make([]byte, n)
	if n >= minHugePageBuffer {
		hugePages(b)
	}
	return b
}

const minHugePageBuffer = 1 << 20

// fitting returns the smallest class with an idle buffer that can serve class c, or 0. Reusing a buffer of up to twice
// the size is cheaper than having the kernel allocate and clear a new one.
func (p *Pool) fitting(c int) int {
	best := 0
	for other, idle := range p.free {
		if len(idle) > 0 && other >= c && other <= 2*c && p.lent+int64(other) <= p.budget && (best == 0 || other < best) {
			best = other
		}
	}
	return best
}

// put makes a released buffer available for reuse. The caller must hold p.mu.
func (p *Pool) put(b []byte) {
	p.lent -= int64(cap(b))
	p.idle += int64(cap(b))
	p.free[cap(b)] = append(p.free[cap(b)], idleBuffer{b, p.cycle})
	p.watch()
}

// watch schedules dropStale for after the next garbage collection. The caller must hold p.mu.
func (p *Pool) watch() {
	if p.watching || p.idle == 0 {
		return
	}
	p.watching = true
	// The runtime can batch small objects without pointers into one allocation. A *byte gets its own, so the next GC
	// cycle frees it.
	runtime.AddCleanup(new(*byte), func(pool weak.Pointer[Pool]) {
		if p := pool.Value(); p != nil {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.dropStale()
			p.watching = false
			p.watch()
		}
	}, weak.Make(p))
}

// dropStale drops the buffers that have been idle since before the previous call. The caller must hold p.mu.
func (p *Pool) dropStale() {
	for c, idle := range p.free {
		p.free[c] = slices.DeleteFunc(idle, func(b idleBuffer) bool { return b.since < p.cycle })
		p.idle -= int64(c) * int64(len(idle)-len(p.free[c]))
	}
	p.cycle++
}

func (p *Pool) lend(slot *admission.Slot, c, n int) *Buffer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return &Buffer{pool: p, slot: slot, memory: p.take(c, slot), n: n}
}

// Buffer is memory borrowed from a Pool. It has one owner at a time, and ownership can be transferred.
type Buffer struct {
	pool   *Pool
	slot   *admission.Slot
	memory []byte // nil once released
	n      int
	share  *budget.Share // was charged class(n) bytes for this buffer; may be nil
}

// Bytes returns the buffer's memory. Its length and capacity are the requested size. It must not be used after Release.
func (b *Buffer) Bytes() []byte { return b.memory[:b.n:b.n] }

// Exchange swaps the buffer's memory with *spare, and first replaces *spare with new memory if their lengths differ.
// The old contents are then in *spare. This lets the caller reorder data with a single copy and without taking more
// from the pool.
func (b *Buffer) Exchange(spare *[]byte) {
	if len(*spare) != len(b.memory) {
		*spare = allocate(len(b.memory))
	}
	b.memory, *spare = *spare, b.memory
}

// Release returns the buffer to its pool. A second call panics, because it could give the same memory to two owners.
// Releasing a nil Buffer does nothing.
func (b *Buffer) Release() {
	if b == nil {
		return
	}
	p := b.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if b.memory == nil {
		panic("buffer: released twice")
	}
	memory := b.memory
	b.memory = nil
	p.put(memory)
	b.slot.Release()
	if b.share != nil {
		b.share.Shrink(int64(class(b.n)))
	}
}
