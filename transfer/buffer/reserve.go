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
	if p.reserve == nil {
		return p.Get(ctx, n)
	}
	ctx, cancel := context.WithCancel(ctx)
	reserved := make(chan *Buffer)
	go func() {
		var b *Buffer
		if backoff.Sleep(ctx, reserveDelay) == nil {
			b, _ = p.reserve.Get(ctx, small) // after an error, the pool decides alone
		}
		if b != nil {
			cancel()
		}
		reserved <- b
	}()

	b, err := p.Get(ctx, n)
	cancel()
	other := <-reserved
	if err != nil && other != nil {
		return other, nil
	}
	other.Release()
	return b, err
}
