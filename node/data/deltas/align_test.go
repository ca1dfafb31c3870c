package deltas

import (
	"log/slog"
	"slices"
	"sync"
	"testing"

	"loggia/gallery"
	"loggia/internal/deltapolicy"
	"loggia/testing/harness/disks"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/serve/servetest"
)

// received records the deltas of all responses, by their first and last chunk.
type received struct {
	mu     sync.Mutex
	deltas map[[2]chunk.ID][]chunk.Ref
}

type response struct {
	all    *received
	chunks map[chunk.ID]bool
}

func (r response) Missing([]chunk.ID) error { return gallery.ErrNotFound }

func (r response) Frame(refs []chunk.Ref, _ []byte) error {
	r.all.mu.Lock()
	defer r.all.mu.Unlock()
	r.all.deltas[[2]chunk.ID{refs[0].ID, refs[len(refs)-1].ID}] = refs
	for _, ref := range refs {
		r.chunks[ref.ID] = true
	}
	return nil
}

func TestClientsShareDeltasWhereverTheirRequestsEnd(t *testing.T) {
	region, old := servetest.New(t, servetest.Memory()), servetest.Solid(servetest.Random(t), 3<<20)
	rebuilt := slices.Clone(old)
	disks.Rebuild(rebuilt)
	base, disk := region.Publish(old, servetest.Params()), region.Publish(rebuilt, servetest.Params())
	view := region.View()
	root, err := manifest.Open(t.Context(), view, disk.Root)
	if err != nil {
		t.Fatal(err)
	}
	var want []chunk.ID
	if err := manifest.Walk(t.Context(), view, root, func(_ int64, leaf *manifest.Leaf) error {
		for _, entry := range leaf.Entries {
			want = append(want, entry.ID)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	engine, err := New(Options{Mode: deltapolicy.Auto, CacheBytes: 64 << 20, TempDir: t.TempDir(), Log: slog.Default()})
	if err != nil {
		t.Fatal(err)
	}
	defer engine.Close()

	all := &received{deltas: map[[2]chunk.ID][]chunk.Ref{}}
	pull := func(perRequest int) {
		for ids := range slices.Chunk(want, perRequest) {
			got := response{all, map[chunk.ID]bool{}}
			_, err := engine.Send(t.Context(), Request{Pair: Pair{&gallery.Disk{Root: disk.Root}, &gallery.Disk{Root: base.Root}},
				Want: ids, Spans: make([]int64, len(ids)), Seed: base.Root, Holding: view, View: view, BaseView: view,
				SendFrames: func(ids []chunk.ID) error {
					for _, id := range ids {
						got.chunks[id] = true
					}
					return nil
				}}, got)
			if err != nil || slices.ContainsFunc(ids, func(id chunk.ID) bool { return !got.chunks[id] }) {
				t.Errorf("a response lacks chunks: %v", err)
			}
		}
	}
	var together sync.WaitGroup
	for _, parts := range []int{2, 3, 5} {
		together.Go(func() { pull(len(want)/parts + 1) })
	}
	together.Wait()
	computed := engine.computed.Load()
	pull(len(want))
	pull(3)

	encoded := 0
	for _, refs := range all.deltas {
		encoded += len(refs)
	}
	if computed == 0 || engine.computed.Load() != computed || encoded > len(want) {
		t.Errorf("%d deltas for the first clients and %d in all, with %d chunks of a disk that has %d",
			computed, engine.computed.Load(), encoded, len(want))
	}
}
