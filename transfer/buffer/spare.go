package buffer

import (
	"context"
	"math"

	"loggia/internal/admission"
	"loggia/internal/budget"
)

// Spare is memory that pools can lend beyond their own budgets, to transfers that have a high-latency network link or
// many cores. No caller ever waits for spare memory, so it cannot cause a deadlock, and several pools can share it. It
// is safe for concurrent use.
type Spare struct {
	pool  *Pool
	share *budget.Share // is charged for each buffer in use; may be nil
}

// NewSpare returns a Spare of the given size in bytes, which may be 0. It allocates on demand.
func NewSpare(budget int64) *Spare {
	unlimited := admission.New(admission.Options{Capacity: math.MaxInt64})
	return &Spare{pool: &Pool{budget: budget, free: make(map[int][]idleBuffer), shares: unlimited}}
}

// SpareOf returns a Spare without a size of its own. It charges each buffer to share, a transfer's part of the
// process's budget, and lends for as long as that share can grow.
func SpareOf(share *budget.Share) *Spare {
	s := NewSpare(math.MaxInt64)
	s.share = share
	return s
}

// SetBudget changes the size. Buffers that are in use stay valid.
func (s *Spare) SetBudget(budget int64) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.pool.budget = budget
	if s.pool.lent+s.pool.idle > budget {
		clear(s.pool.free)
		s.pool.idle = 0
	}
}

// Held returns the bytes of all buffers that exist, in use or idle.
func (s *Spare) Held() int64 {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	return s.pool.lent + s.pool.idle
}

// NewPool is like New, for a pool that can also lend from s.
func (s *Spare) NewPool(budget int64) *Pool {
	p := New(budget)
	p.spare = s
	return p
}

// NewClientPool is like NewPool, for buffers that are held during writes to clients. One tenant cannot take all of it.
func (s *Spare) NewClientPool(budget int64) *Pool {
	p := s.NewPool(budget)
	p.shares = admission.New(admission.Options{Capacity: p.budget, Headroom: true, StallTimeout: admission.StallTimeout})
	return p
}

func (s *Spare) try(n int) *Buffer {
	if s == nil || n < 0 {
		return nil
	}
	p := s.pool
	c := class(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lent+int64(c) > p.budget {
		return nil
	}
	slot, err := p.shares.TryAcquire(admission.Request{Weight: int64(c)})
	if err != nil {
		return nil
	}
	if s.share != nil && !s.share.Grow(int64(c)) {
		slot.Release()
		return nil
	}
	return &Buffer{pool: p, slot: slot, memory: p.take(c, slot), n: n, share: s.share}
}

// TryExtra returns a buffer for work that is optional, such as one more request in flight, or nil. It does not block.
// It uses the pool's own budget only while half of that stays free for others, and otherwise the pool's Spare.
func (p *Pool) TryExtra(n int) *Buffer { return p.TryExtraFor(context.Background(), n) }

// TryExtraFor is like TryExtra, but charges a buffer from the pool's own budget to the client in ctx, so that the
// client can be evicted if it stalls.
func (p *Pool) TryExtraFor(ctx context.Context, n int) *Buffer {
	if p.Lent()+int64(class(n)) <= p.budget/2 {
		if b := p.TryFor(ctx, n); b != nil {
			return b
		}
	}
	return p.spare.try(n)
}

// HasSpare reports whether the pool's Spare could lend n bytes now.
func (p *Pool) HasSpare(n int64) bool {
	if p == nil || p.spare == nil {
		return false
	}
	spare := p.spare.pool
	spare.mu.Lock()
	defer spare.mu.Unlock()
	return spare.lent+n <= spare.budget
}

// SpareBudget returns the size of the pool's Spare, or 0 if it has none.
func (p *Pool) SpareBudget() int64 {
	if p.spare == nil {
		return 0
	}
	p.spare.pool.mu.Lock()
	defer p.spare.pool.mu.Unlock()
	return p.spare.pool.budget
}

type extraKey struct{}

// WithExtra returns a context in which Get tries TryExtra before it waits. It is for requests beyond the usual number.
func WithExtra(ctx context.Context) context.Context { return context.WithValue(ctx, extraKey{}, true) }
