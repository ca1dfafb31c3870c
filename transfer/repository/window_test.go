package repository

import (
	"context"
	"encoding/binary"
	"io"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/limit"
	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
)

// distant is a store behind a link. It discards what is written.
type distant struct {
	blobstore.Store
	rtt, perPut time.Duration

	mu         sync.Mutex
	open, peak int
}

func (s *distant) Get(context.Context, string, int64, int64) (io.ReadCloser, error) {
	time.Sleep(s.rtt)
	return nil, blobstore.ErrNotFound
}

func (s *distant) Put(context.Context, string, []byte) error {
	s.count(1)
	defer s.count(-1)
	time.Sleep(s.rtt + s.perPut)
	return nil
}

func (s *distant) count(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open += n
	s.peak = max(s.peak, s.open)
}

// sharedLink is a store that takes 1 pack in each perPut, however many are sent at once.
type sharedLink struct {
	distant
}

func (s *sharedLink) Put(context.Context, string, []byte) error {
	s.count(1)
	defer s.count(-1)
	for left := s.perPut; left > 0; {
		time.Sleep(100 * time.Millisecond)
		s.mu.Lock()
		left -= 100 * time.Millisecond / time.Duration(s.open)
		s.mu.Unlock()
	}
	return nil
}

// A commit waits for the open packs, and must end within a proxy's usual timeout.
func TestSlowStoreLimitsWhatAFlushWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		g.repo = g.repo.Over(limit.NewStore(&sharedLink{distant{perPut: 20 * time.Second}}, limit.New(limit.Options{})))
		g.pool = buffer.NewSpare(16 * dataBuffer).NewPool(5 * dataBuffer)
		w := g.writer(t, 1, nil)
		fillPacks(t, w, 16)

		began := time.Now()
		if err := w.Flush(t.Context()); err != nil || time.Since(began) > time.Minute {
			t.Errorf("the flush took %v: %v", time.Since(began), err)
		}
	})
}

func fillPacks(t *testing.T, w *Writer, n uint64) {
	stored, _, err := frame.Encode(nil, make([]byte, frame.MaxPlain), nil) // two do not fit into a pack
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		id := digest.Of(binary.BigEndian.AppendUint64(nil, i))
		refs := []chunk.Ref{{ID: id, Length: frame.MaxPlain}}
		if err := w.Add(t.Context(), pack.Data, 0, stored, id, frame.MaxPlain, refs); err != nil {
			t.Fatal(err)
		}
	}
}

func TestUploadsFollowTheLinkWithinMemory(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		rtt, perPut time.Duration
		pool, spare int64 // packs
		want        int
	}{
		"far":                 {200 * ms, 100 * ms, 5, 4, 9},
		"slow":                {ms, 40 * time.Second, 5, 4, 5},
		"far without a spare": {200 * ms, 100 * ms, 5, 0, 5},
		"far with two packs":  {200 * ms, 100 * ms, 2, 0, 2},
	} {
		t.Run(name, func(t *testing.T) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
			synctest.Test(t, func(t *testing.T) {
				g := newRig(t)
				store := &distant{rtt: c.rtt, perPut: c.perPut}
				g.repo = g.repo.Over(limit.NewStore(store, limit.New(limit.Options{})))
				g.pool = buffer.NewSpare(c.spare * dataBuffer).NewPool(c.pool * dataBuffer)
				_, _ = ReadIdentity(t.Context(), g.repo.Store) // any read measures the latency
				w := g.writer(t, 1, nil)
				fillPacks(t, w, 24)
				if err := w.Flush(t.Context()); err != nil {
					t.Fatal(err)
				}
				if store.peak != c.want {
					t.Errorf("%d uploads at once, want %d", store.peak, c.want)
				}
			})
		})
	}
}
