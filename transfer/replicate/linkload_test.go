package replicate

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
)

// overOneLink divides rate bytes per second among the running requests by their weights. repeated counts the chunks
// that are requested again.
func overOneLink(s Source, rate int64, weigh func(request int64) int64, repeated *atomic.Int64) *source {
	var requests, weights atomic.Int64
	var requested sync.Map
	return &source{Source: s, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
		for _, id := range want {
			if _, again := requested.Swap(id, true); again {
				repeated.Add(1)
			}
		}
		weight := weigh(requests.Add(1))
		weights.Add(weight)
		defer weights.Add(-weight)
		return s.Fetch(ctx, want, singly(func(stored []byte, refs []chunk.Ref) error {
			for left := int64(len(stored)); left > 0; {
				if pause(ctx, nil, time.Second/100); ctx.Err() != nil {
					return ctx.Err()
				}
				left -= rate / 100 * weight / weights.Load()
			}
			return fn(stored, refs)
		}))
	}}
}

func TestSmallShareOfFullLinkIsNotLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 32<<20)
		w.to.Scratch = buffer.New(64 << 20)
		var repeated atomic.Int64
		uneven := func(request int64) int64 { return 1 + 20*(request%2) }
		p, err := runAndCheck(t, w, func(o *Options) { o.Streams = 6 }, overOneLink(newRegionSource("only", w.from, w.to), 3e6, uneven, &repeated))
		if err != nil {
			t.Fatal(err)
		}
		if repeated.Load() > 0 {
			t.Errorf("%d chunks were requested twice: %+v", repeated.Load(), p)
		}
	})
}

// The connection never stalls, but would need 2 s for each frame.
func TestSlowConnectionOnIdleLinkIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 32<<20)
		w.to.Scratch = buffer.New(64 << 20)
		inner, last := newRegionSource("only", w.from, w.to), lastChunk(t, w)
		var slowed atomic.Bool
		only := &source{Source: inner, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
			if slices.Contains(want, last) && slowed.CompareAndSwap(false, true) {
				return at(inner, 2*time.Second).fetch(ctx, want, fn)
			}
			return paced(inner, fast).fetch(ctx, want, fn)
		}}
		p, err := runAndCheck(t, w, func(o *Options) { o.Streams = 3 }, only)
		if err != nil {
			t.Fatal(err)
		}
		if p.Retries == 0 {
			t.Errorf("the slow request was not repeated: %+v", p)
		}
	})
}

// All requests are far slower than the source was in an earlier run, for example under a new bandwidth limit.
func TestLinkThatHasBecomeSlowRepeatsOnePiece(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 8<<20)
		w.to.Scratch = buffer.New(64 << 20)
		speeds := NewSpeeds()
		var repeated atomic.Int64
		only := overOneLink(newRegionSource("only", w.from, w.to), 256<<10, func(int64) int64 { return 1 }, &repeated)
		earlier := newRun(nil, Options{Speeds: speeds}).sourceSet
		earlier.refresh([]Source{only})[0].speed.recordTransfer(1<<30, time.Second, earlier.now())

		p, err := runAndCheck(t, w, func(o *Options) { o.Streams, o.Speeds = 16, speeds }, only)
		if err != nil {
			t.Fatal(err)
		}
		if p.Wasted > pieceStored*3/2 {
			t.Errorf("%d chunks were requested twice: %+v", repeated.Load(), p)
		}
	})
}
