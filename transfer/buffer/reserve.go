package buffer

import (
	"context"
	"time"

	"loggia/internal/backoff"
)

// reserveDelay is how long a request waits for its pool before it also waits for the reserve. A busy pool frees memory
// sooner, unless its holders are slow.
const reserveDelay = time.Second

// SetReserve gives the pool some bytes beyond its budget, which only GetOrReserve uses. Call it before the pool is shared.
func (p *Pool) SetReserve(bytes int64) { p.reserve = New(bytes) }

// GetOrReserve is like Get, for work that can also go on with a buffer of small bytes. While slow work holds the whole
// pool, it returns such a buffer from the pool's reserve.
func (p *Pool) GetOrReserve(ctx context.Context, n, small int) (*Buffer, error) {
	return p.getOrFrom(ctx, n, p.reserve, small)
}

type reserveKey struct{ pool *Pool }

// WithReserve returns a context in which this pool's Get takes the buffer from reserve while slow work holds the whole pool.
func (p *Pool) WithReserve(ctx context.Context, reserve *Pool) context.Context {
	return context.WithValue(ctx, reserveKey{p}, reserve)
}

func (p *Pool) getOrFrom(ctx context.Context, n int, reserve *Pool, small int) (*Buffer, error) {
	if reserve == nil {
		return p.get(ctx, n)
	}
	ctx, cancel := context.WithCancel(ctx)
	reserved := make(chan *Buffer)
	go func() {
		var b *Buffer
		if backoff.Sleep(ctx, reserveDelay) == nil {
			b, _ = reserve.get(ctx, small) // after an error, the pool decides alone
		}
		if b != nil {
			cancel()
		}
		reserved <- b
	}()

	b, err := p.get(ctx, n)
	cancel()
	other := <-reserved
	if err != nil && other != nil {
		return other, nil
	}
	other.Release()
	return b, err
}
