package replicate

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/backoff"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
)

func TestSlowRunReturnsMemoryBeyondItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := smallFixture(t, 16<<20)
		pool := buffer.New(decodeBufferSize + 3*requestBytes)
		from := newRegionSource("a", w.from, w.to)
		slow := &source{Source: from, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
			room, err := pool.Get(ctx, requestBytes)
			if err != nil {
				return nil, err
			}
			defer room.Release()
			if err := backoff.Sleep(ctx, 30*time.Second); err != nil {
				return nil, err
			}
			return from.Fetch(ctx, want, singly(fn))
		}}

		view, progress := w.to.View(), &progressChecker{t: t}
		out := w.to.Writer(view)
		var share atomic.Int64
		share.Store(pool.Budget())
		o := optionsFor(t, w.to, w.v2, progress, slow)
		o.Pool, o.PoolShare, o.Streams = pool, share.Load, 3
		done := make(chan error, 1)
		go func() { done <- Run(t.Context(), NewTarget(view, out), o) }()
		for pool.Lent() < pool.Budget() {
			if time.Sleep(time.Second); len(done) > 0 {
				t.Fatalf("the run never filled the pool: %v", <-done)
			}
		}

		share.Add(-requestBytes)
		ctx, cancel := context.WithTimeout(t.Context(), 2*shedAfter)
		defer cancel()
		other, err := pool.Get(ctx, requestBytes)
		defer other.Release()
		if err != nil {
			t.Errorf("other work got no memory: %v", err)
		}
		if err := <-done; err != nil || progress.last.Retries > 0 {
			t.Fatalf("%v, with %d retries", err, progress.last.Retries)
		}
		w.to.Finish(out, w.v2)
	})
}

func TestHangingSourceDelaysTheManifestOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := smallFixture(t, 16<<20)
		hanging := &source{Source: newRegionSource("a", w.from, w.to), fetch: func(ctx context.Context, _ []chunk.ID, _ pass) ([]chunk.ID, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		began := time.Now()
		if _, err := copyTo(t, w.to, w.v2, Identity{}, nil, hanging, newRegionSource("b", w.from, w.to)); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took >= defaultStall/2 {
			t.Errorf("it took %v of virtual time", took)
		}
	})
}
