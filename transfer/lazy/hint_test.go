package lazy

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/transfer/chunk"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

const hintLimit = 1000

func numbersOf(runs []run) (order []int) {
	for _, r := range runs {
		for n := r.first; n < r.end(); n++ {
			order = append(order, n)
		}
	}
	return order
}

func decodeOrder(hint []byte, chunks int) ([]int, error) {
	runs, err := decodeHint(hint, chunks)
	return numbersOf(runs), err
}

func hintOfAll(d *Disk) []byte {
	hint, _ := encodeHint(numbersOf([]run{{0, int(d.outline.root.Chunks)}}), hintLimit)
	return hint
}

// extentsOf lists all chunks of a disk, so that their positions are their numbers in a hint.
func extentsOf(t *testing.T, d *Disk) (all []extent) {
	must(t, d.eachSpan(t.Context(), func(extents []extent) error {
		all = append(all, extents...)
		return nil
	}))
	return all
}

func TestPrefetchedBootNeedsNoSource(t *testing.T) {
	content := servetest.Solid(servetest.Random(t), 8*mib)
	clear(content[mib : 2*mib])
	s := publish(t, content)
	boot := func(d *Disk) {
		for _, off := range []int64{7 * mib, 0, mib + 5, 7 * mib, 3 * mib} {
			s.check(t, d, off, 100_000)
		}
		for off := int64(4 * mib); off < 5*mib; off += mib / 8 { // starts read-ahead
			s.check(t, d, off, mib/8)
		}
	}
	cold := s.open(t, t.TempDir(), 32*mib)
	cold.Record()
	boot(cold)
	hint, data := cold.Hint(hintLimit)
	order, err := decodeOrder(hint, len(extentsOf(t, cold)))
	if must(t, err); extentsOf(t, cold)[order[0]].at != 7*mib || data < mib+300_000 || data > 2*mib {
		t.Errorf("recorded %d bytes in the order %v", data, order)
	}

	warm := s.open(t, t.TempDir(), 32*mib)
	warm.Record()
	must(t, warm.Prefetch(t.Context(), hintOfAll(warm)))
	must(t, warm.Fill(t.Context()))
	boot(warm)
	if again, _ := warm.Hint(hintLimit); !slices.Equal(again, hint) {
		t.Errorf("with a warm cache the hint is %v, want %v", again, hint)
	}

	dir := t.TempDir()
	d := s.open(t, dir, 32*mib)
	must(t, d.Prefetch(t.Context(), hint))
	if d.fetches.Wait(); d.Fetched() > 3*mib {
		t.Errorf("fetched %d bytes for a hint of %d", d.Fetched(), data)
	}
	s.offline.Store(true)
	boot(d)
	must(t, s.open(t, dir, 32*mib).Prefetch(t.Context(), hint)) // all is cached
}

func TestPrefetchRespectsTheCache(t *testing.T) {
	s, dir := publish(t, servetest.Solid(servetest.Random(t), 32*mib)), t.TempDir()
	d := s.open(t, dir, 4*mib)
	must(t, d.Prefetch(t.Context(), hintOfAll(d)))
	if d.fetches.Wait(); d.Fetched() > 3*mib || !d.cache.Has(extentsOf(t, d)[0].ID) {
		t.Errorf("fetched %d bytes into a 4 MiB cache; it has the first chunk: %v", d.Fetched(), d.cache.Has(extentsOf(t, d)[0].ID))
	}
	dir = t.TempDir()
	d = s.open(t, dir, 64*mib)
	must(t, os.Mkdir(filepath.Join(dir, "chunk.tmp"), 0o700)) // every write fails
	if err := d.Prefetch(t.Context(), hintOfAll(d)); err == nil || d.Fetched() > 28*mib {
		t.Errorf("fetched %d bytes into an unwritable cache; error: %v", d.Fetched(), err)
	}
}

// gatedSource holds each request until it gets a result for it. A nil result lets the request through.
type gatedSource struct {
	Source
	prefetches, reads chan error
	waiting           atomic.Int64 // requests of Prefetch
}

func (g *gatedSource) Fetch(ctx context.Context, wants []pull.Want, checked bool, fn func([]byte, []chunk.Ref) error) error {
	gate := g.reads
	if len(wants) > 1 || len(wants[0].IDs) > 1 {
		gate = g.prefetches
		g.waiting.Add(1)
		defer g.waiting.Add(-1)
	}
	select {
	case err := <-gate:
		if err != nil {
			return err
		}
		return g.Source.Fetch(ctx, wants, checked, fn)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestPrefetchGivesWayToReadsAndCannotFailThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := publish(t, servetest.Solid(servetest.Random(t), 20*mib))
		d := s.open(t, t.TempDir(), 64*mib)
		g := &gatedSource{Source: s, prefetches: make(chan error), reads: make(chan error)}
		d.source = g
		wantRequests := func(n int64) {
			t.Helper()
			if synctest.Wait(); g.waiting.Load() != n {
				t.Fatalf("%d prefetch requests, want %d", g.waiting.Load(), n)
			}
		}
		go s.check(t, d, 20*mib-1, 1)
		synctest.Wait()
		ended := make(chan error)
		go func() { ended <- d.Prefetch(t.Context(), hintOfAll(d)) }()
		wantRequests(1)
		time.Sleep(time.Second)
		g.reads <- nil
		synctest.Wait()
		g.prefetches <- nil
		wantRequests(prefetchRequests)
		time.Sleep(time.Minute) // no read waits
		ahead := extentsOf(t, d)[prefetchBatch].at
		d.prefetch(ahead, ahead+2*maxReadAhead)
		wantRequests(prefetchRequests) // read-ahead finds all its chunks in flight

		go s.check(t, d, extentsOf(t, d)[2*prefetchBatch].at, 1) // joins a prefetch request
		synctest.Wait()
		for range prefetchRequests {
			g.prefetches <- errOffline
		}
		g.reads <- nil
		if err := <-ended; !errors.Is(err, errOffline) {
			t.Errorf("Prefetch returned %v", err)
		}
		synctest.Wait()
		if reads, waited := d.Misses(); reads != 2 || waited != time.Second {
			t.Errorf("%d reads waited for %s, want 2 and 1s", reads, waited)
		}
	})
}

func TestHintKeepsTheFirstReadsThatFit(t *testing.T) {
	order := servetest.Random(t).Perm(100_000)
	hint, count := encodeHint(order, hintLimit)
	got, err := decodeOrder(hint, len(order))
	if must(t, err); len(hint) > hintLimit || count < hintLimit/5 || !slices.Equal(got, order[:count]) {
		t.Errorf("%d bytes hold %d chunks, and %d are decoded", len(hint), count, len(got))
	}
}

func FuzzDecodeHint(f *testing.F) {
	const chunks = 50
	for _, bad := range [][]byte{nil, {2, 0, 1}, {1, 0}, {1, 1, 1}, {1, 2 * chunks, 1}, {1, 0, chunks + 1}, {1, 0, 2, 1, 1}, {1, 0x80}} {
		if _, err := decodeHint(bad, chunks); err == nil {
			f.Errorf("%v is accepted", bad)
		}
		f.Add(bad)
	}
	f.Add([]byte{1, 20, 3, 25, 2})
	f.Fuzz(func(t *testing.T, hint []byte) {
		order, _ := decodeOrder(hint, chunks)
		if len(order) > chunks || slices.ContainsFunc(order, func(n int) bool { return n < 0 || n >= chunks }) {
			t.Fatalf("decoded %v", order)
		}
		encoded, _ := encodeHint(order, hintLimit)
		if again, err := decodeOrder(encoded, chunks); err != nil || !slices.Equal(again, order) {
			t.Errorf("%v became %v: %v", order, again, err)
		}
	})
}
