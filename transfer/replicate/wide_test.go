package replicate

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"loggia/testing/harness/scale"
	"loggia/transfer/chunk"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
)

// wide reads data over several connections, and delivers frames from one goroutine per connection.
type wide struct {
	Source
	n    int
	data map[chunk.ID]bool // the disk's data chunks; other ids are tree nodes

	most  atomic.Int64 // peak number of busy connections
	busy  atomic.Int64
	alter func(at int, stored []byte) // may be nil
}

func newWide(t *testing.T, w *fixture, d intake.Result, n int) *wide {
	t.Helper()
	out := &wide{Source: newRegionSource("wide", w.from, w.to), n: n, data: map[chunk.ID]bool{}}
	v := w.from.View()
	root, err := manifest.Open(t.Context(), v, d.Root)
	if err != nil {
		t.Fatal(err)
	}
	err = manifest.Walk(t.Context(), v, root, func(_ int64, leaf *manifest.Leaf) error {
		for _, e := range leaf.Entries {
			out.data[e.ID] = true
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (w *wide) Connections() int { return w.n }

func (w *wide) Fetch(ctx context.Context, want []chunk.ID, fn func([]Arrived) error) ([]chunk.ID, error) {
	if len(want) < w.n || !w.data[want[0]] {
		return w.Source.Fetch(ctx, want, fn)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var work sync.WaitGroup
	for i := range w.n {
		part := want[i*len(want)/w.n : (i+1)*len(want)/w.n]
		work.Go(func() {
			w.most.Store(max(w.most.Load(), w.busy.Add(1)))
			defer w.busy.Add(-1)
			if _, err := w.Source.Fetch(ctx, part, func(frames []Arrived) error {
				if w.alter != nil {
					w.alter(i, frames[0].Stored)
				}
				return fn(frames)
			}); err != nil {
				cancel(err)
			}
		})
	}
	work.Wait()
	return nil, context.Cause(ctx)
}

func TestWideSourceDeliversConcurrently(t *testing.T) {
	w := newFixture(t, scale.Of(24<<20, 48<<20))
	s := newWide(t, w, w.v1, 4)
	p, err := copyTo(t, w.to, w.v1, Identity{}, nil, s)
	if err != nil {
		t.Fatal(err)
	}
	w.to.Check(w.v1, w.d1)
	// A frame on the boundary between two connections' parts arrives on both.
	if s.most.Load() < 2 || p.Wire > w.v1.New+w.v1.New/10+4<<20 {
		t.Errorf("%d connections at once, %d bytes for a disk of %d stored", s.most.Load(), p.Wire, w.v1.New)
	}
}

// Corrupt data on one connection drops the whole source.
func TestCorruptWideSourceIsDropped(t *testing.T) {
	w := newFixture(t, scale.Of(24<<20, 48<<20))
	s := newWide(t, w, w.v1, 4)
	s.alter = func(at int, stored []byte) {
		if at == 2 {
			stored[len(stored)-1]++
		}
	}
	p, err := copyTo(t, w.to, w.v1, Identity{}, nil, s, newRegionSource("honest", w.from, w.to))
	if err != nil {
		t.Fatal(err)
	}
	w.to.Check(w.v1, w.d1)
	if len(p.Sources) != 2 || p.Sources[0].Failed == "" || p.Sources[1].Failed != "" {
		t.Errorf("sources %+v", p.Sources)
	}
}
