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

// Responses that wait for a worker hold no index, so any number of indexed pairs get deltas at once.
func TestMorePairsThanIndexes(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	engine, err := New(Options{Mode: deltapolicy.Auto, CacheBytes: 64 << 20, TempDir: t.TempDir(), Log: slog.Default()})
	must(err)
	defer engine.Close()
	region, random := servetest.New(t, servetest.Memory()), servetest.Random(t)
	var requests []Request
	for range 4 * maxIndexes {
		old := servetest.Solid(random, 256<<10)
		rebuilt := slices.Clone(old)
		disks.Rebuild(rebuilt)
		base, disk := region.Publish(old, servetest.Params()), region.Publish(rebuilt, servetest.Params())
		view := region.View()
		s := sending{engine: engine, computes: true, Request: Request{
			Pair: Pair{&gallery.Disk{Root: disk.Root}, &gallery.Disk{Root: base.Root}}, Holding: view, View: view, BaseView: view,
			SendFrames: func([]chunk.ID) error { return nil }}}
		for s.computes && !s.prepare(t.Context(), group{}) { // each call works until a deadline
		}
		must(manifest.Walk(t.Context(), view, s.disk.Root, func(span int64, leaf *manifest.Leaf) error {
			for _, entry := range leaf.Entries {
				s.Want, s.Spans = append(s.Want, entry.ID), append(s.Spans, span)
			}
			return nil
		}))
		requests = append(requests, s.Request)
	}
	all := &received{deltas: map[[2]chunk.ID][]chunk.Ref{}}
	var together sync.WaitGroup
	for i, r := range requests {
		together.Go(func() {
			if sent, err := engine.Send(t.Context(), r, response{all, map[chunk.ID]bool{}}); sent == 0 || err != nil {
				t.Errorf("pair %d got %d bytes of deltas; error: %v", i, sent, err)
			}
		})
	}
	together.Wait()
	if n := len(engine.use().indexes.held); n > maxIndexes {
		t.Errorf("%d indexes are in memory", n)
	}
}
