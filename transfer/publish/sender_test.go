package publish

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/internal/budget"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// distantNode takes a fixed time for each batch.
type distantNode struct {
	rtt, perBatch time.Duration

	mu                       sync.Mutex
	open, peak               int
	limit, refused, accepted int // a proxy refuses batches beyond limit, if that is set
}

func (n *distantNode) Known(context.Context, func(chunk.ID) error) error { return nil }

func (n *distantNode) Spans(context.Context, func(manifest.SpanRef) error) error {
	time.Sleep(n.rtt)
	return nil
}

func (n *distantNode) Send(ctx context.Context, _ int, _ []byte) error {
	n.count(1)
	defer n.count(-1)
	if n.refuses() {
		inflight.SlotOf(ctx).Request.Overloaded()
		return inflight.Refusal{Err: errBusy}
	}
	time.Sleep(n.rtt + n.perBatch)
	return nil
}

var errBusy = errors.New("503")

func (n *distantNode) refuses() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.limit != 0 && n.open > n.limit {
		n.refused++
		return true
	}
	n.accepted++
	return false
}

func (n *distantNode) count(by int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.open += by
	n.peak = max(n.peak, n.open)
}

func TestBatchesFollowTheLinkWithinMemory(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		rtt, perBatch time.Duration
		inFlight      int
		spare         int64
		want          int
	}{
		"far":            {100 * ms, 50 * ms, 0, 256 << 20, 32},
		"far and slow":   {ms, 15 * time.Second, 0, 256 << 20, 3},
		"a fixed number": {100 * ms, 50 * ms, 2, 256 << 20, 2},
		"little memory":  {100 * ms, 50 * ms, 0, 8 << 20, 6}, // and the worker's own batch
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pool := buffer.NewSpare(c.spare).NewPool(32 << 20)
				o := Options{Pool: pool, Workers: 1, InFlight: c.inFlight, TempDir: t.TempDir(), Budget: budget.New(budget.Limits{Cores: 2})}
				r, err := newRun(&memory{make([]byte, 512)}, o)
				if err != nil {
					t.Fatal(err)
				}
				defer r.known.Close()
				node := &distantNode{rtt: c.rtt, perBatch: c.perBatch}
				r.remote = node
				if err := sendFullBatches(t, r, 200); err != nil {
					t.Fatal(err)
				}
				assertReleased(t, pool)
				if node.peak != c.want {
					t.Errorf("%d batches in flight, want %d", node.peak, c.want)
				}
			})
		})
	}
}

func TestRefusedBatchIsSentAgainAlone(t *testing.T) {
	for limit, want := range map[int]error{1: nil, 5: nil, -1: errBusy} {
		synctest.Test(t, func(t *testing.T) {
			r, err := newRun(&memory{make([]byte, 512)}, Options{Pool: buffer.New(128 << 20), Workers: 1, TempDir: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}
			defer r.known.Close()
			node := &distantNode{rtt: 100 * time.Millisecond, limit: limit}
			r.remote = node

			if err := sendFullBatches(t, r, 200); !errors.Is(err, want) {
				t.Fatalf("limit of %d: %v, want %v", limit, err, want)
			}
			if want == nil && (node.accepted != 200 || node.refused == 0 || node.refused > 100) {
				t.Errorf("limit of %d: %d of 200 batches accepted, after %d refusals", limit, node.accepted, node.refused)
			}
		})
	}
}

// The workers and the batches of a run fit into the budget on any number of cores.
func TestRunStaysWithinItsBudget(t *testing.T) {
	for mib, workers := range map[int64]int{32: 3, 64: 5, 640: 43} {
		process := budget.New(budget.Limits{Memory: mib << 20, Cores: 64})
		r, err := newRun(&memory{make([]byte, 512)}, Options{Budget: process, TempDir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		defer r.known.Close()
		r.remote = &distantNode{}
		share, err := r.join(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if r.opts.Workers != workers || r.opts.Pool.Budget() > share.Held() {
			t.Errorf("%d MiB: %d workers in %d of %d bytes, want %d", mib, r.opts.Workers, r.opts.Pool.Budget(), share.Held(), workers)
		}
	}
}

func sendFullBatches(t *testing.T, r *run, n int) error {
	mem, free, err := r.memory(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer free()
	g, ctx := errgroup.WithContext(t.Context())
	s := newSender(r, g, mem)
	defer s.close()
	g.Go(func() error {
		err := r.loadKnown(ctx)
		for i := 0; i < n && err == nil; i++ {
			var b *batch
			if b, err = s.emptyBatch(ctx); err == nil {
				b.buf = b.buf[:cap(b.buf)]
				err = s.submit(ctx, b)
			}
		}
		return err
	})
	return g.Wait()
}
