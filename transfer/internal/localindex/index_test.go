package localindex

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/testing/harness/scale"
	"loggia/transfer/index"
)

func idsOf(refs []Ref) map[digest.Digest]bool {
	ids := map[digest.Digest]bool{}
	for _, ref := range refs {
		ids[ref.ID] = true
	}
	return ids
}

// Whatever happens to the cache, a List answers like the plain list of its segments.
func TestListAgreesWithItsSegments(t *testing.T) {
	const universe = 1500
	g := newRig(t)
	var live, retired []Ref
	var lists []*List
	saved := map[string][]byte{} // runs of the past
	oneRun := func(do func(path string)) {
		if names := g.runFiles(); len(names) > 0 {
			do(names[g.r.IntN(len(names))])
		}
	}
	publish := func() {
		live = slices.Insert(slices.Clone(live), 0, g.publish(1+g.r.IntN(9), func() uint64 { return g.r.Uint64N(universe) }))
	}
	restart := func() {
		for _, l := range lists {
			l.Close()
		}
		lists = nil
		g.start(g.dir)
	}
	actions := []func(){
		publish, publish, publish, publish, publish, restart,
		func() { // garbage collection
			if at := g.r.IntN(len(live)); len(live) > 1 {
				retired = append(retired, live[at])
				live = slices.Delete(slices.Clone(live), at, at+1)
			}
			g.must(g.Prune(idsOf(live)))
		},
		func() { // a recovery brings segments back, even twice
			live = slices.Concat(live, retired, live[:1])
			retired = nil
		},
		func() { oneRun(g.flipBit) },
		func() { oneRun(func(path string) { _ = os.Truncate(path, g.r.Int64N(4200)) }) },
		func() { oneRun(func(path string) { _ = os.Remove(path) }) },
		func() { oneRun(func(path string) { saved[path], _ = os.ReadFile(path) }) },
		func() { // a power cut: deleted runs return, and new ones are half-written
			restart()
			for path, b := range saved {
				g.must(os.WriteFile(path, b, 0o600))
				g.must(os.WriteFile(path+"-temporary", b[:len(b)/2], 0o600))
				g.must(os.WriteFile(path+"-torn"+runSuffix, slices.Concat(make([]byte, len(b)/2), b[len(b)/2:]), 0o600))
			}
		},
		func() {
			restart()
			g.flipBit(g.Path(live[g.r.IntN(len(live))].ID))
		},
		func() { g.flipBit(g.Path(live[g.r.IntN(len(live))].ID)) },
		func() { _ = os.Remove(g.Path(live[g.r.IntN(len(live))].ID)) },
		func() { // the pause after a failure ends
			g.mu.Lock()
			defer g.mu.Unlock()
			g.resume, g.lastDrop = time.Time{}, time.Time{}
		},
	}

	publish()
	withRuns := 0
	for step := 0; step < scale.Of(150, 1000) && !t.Failed(); step++ {
		actions[g.r.IntN(len(actions))]()
		lists = append(lists, g.open(live))
		if len(lists) > 3 {
			lists[0].Close()
			lists = lists[1:]
		}
		if g.r.IntN(2) == 0 {
			g.settle(lists[len(lists)-1])
		}
		withRuns += min(1, len(lists[0].currentPlan().runs))

		var readers sync.WaitGroup
		for _, l := range lists {
			first := g.r.Uint64N(universe)
			readers.Go(func() {
				for n := range uint64(20) {
					g.compare(l, idOf(first+n), nil)
					g.compare(l, idOf(first+n), func(p index.Pack) bool { return p.Epoch == first%4 })
				}
			})
		}
		readers.Wait()
	}
	if withRuns == 0 {
		t.Error("no lookup has used a run")
	}
}

// A miss reads one block of each run, and the segments that no run covers.
func TestWorkDoesNotGrowWithTheSegments(t *testing.T) {
	for _, n := range []int{10, 160} {
		g := newRig(t)
		refs := g.publishDistinct(n)
		var l *List
		seen := map[*runFile]bool{}
		var written, total int64
		for i := range refs {
			before := l
			l = g.open(refs[:i+1])
			if before != nil {
				before.Close()
			}
			g.settle(l)
			p := l.currentPlan()
			if reads := len(p.runs) + len(p.direct); reads > 6 {
				t.Fatalf("with %d segments, a miss reads %d runs and %d segments", i+1, len(p.runs), len(p.direct))
			}
			total += refs[i].Chunks
			for _, r := range p.runs {
				if !seen[r.runFile] {
					seen[r.runFile] = true
					written += 50 * int64(len(r.Segments()))
				}
			}
		}
		if written > 10*total {
			t.Errorf("%d segments: %d entries were written for %d chunks", n, written, total)
		}

		l.Close()
		g.start(g.dir)
		g.fetches.Store(0)
		l = g.open(refs)
		searched := 0
		for _, chunk := range []uint64{0, 1 << 40} {
			g.compare(l, idOf(chunk), nil)
			g.must(l.Search(idOf(chunk), func(int, *index.Segment) (bool, error) { searched++; return true, nil }))
		}
		verified := 0
		for _, s := range l.segments {
			if s.verified.Load() != nil {
				verified++
			}
		}
		if searched > 5 || verified > 3 || g.fetches.Load() > 0 {
			t.Errorf("%d segments: 2 lookups after a restart search %d, verify %d and download %d", n, searched, verified, g.fetches.Load())
		}

		for i := range uint64(n) {
			g.compare(l, idOf(50*i), nil)
		}
		if open := len(g.shared.open); open > g.shared.maxOpen {
			t.Errorf("%d segments: %d files are open", n, open)
		}
		l.Close()
		if open := len(g.shared.open); open > 0 || g.table.Load() != nil {
			t.Errorf("%d segments: %d files are open without a list", n, open)
		}
	}
}

func TestSmallIndexHasNoRuns(t *testing.T) {
	g := newRig(t)
	refs := g.publishDistinct(2)
	for range 4 {
		refs = append(refs, g.publish(1, g.r.Uint64))
	}
	g.settle(g.open(refs))
	if _, err := os.Stat(filepath.Join(g.dir, runsDir)); err == nil {
		t.Errorf("it has the runs %v", g.runFiles())
	}
}

func TestBadRunIsRebuilt(t *testing.T) {
	g := newRig(t)
	l := g.open(g.publishDistinct(5))
	g.settle(l)
	bad := g.runFiles()[0]
	g.must(os.Truncate(bad, 100))
	g.compare(l, idOf(7), nil)
	g.settle(l)
	if now := g.runFiles(); len(now) != 1 || now[0] == bad || len(l.currentPlan().direct) > 0 || g.Err() != nil {
		t.Errorf("runs %v, segments without one %v, error %v", now, l.currentPlan().direct, g.Err())
	}
}

// A file that rots after its verification must not give a run that hides its chunks from later processes.
func TestRunIsBuiltFromVerifiedBytes(t *testing.T) {
	g := newRig(t)
	refs := g.publishDistinct(5)
	g.open(refs[:1]).Close()
	path := g.Path(refs[0].ID)
	info, err := os.Stat(path)
	g.must(err)
	b, err := os.ReadFile(path)
	g.must(err)
	clear(b[len(b)/2:])
	g.must(errors.Join(os.WriteFile(path, b, 0o600), os.Chtimes(path, info.ModTime(), info.ModTime())))
	l := g.open(refs)
	g.settle(l)
	l.Close()

	g.start(g.dir)
	l = g.open(refs)
	for n := range uint64(50) {
		g.compare(l, idOf(n), nil)
	}
}

func TestLostSegmentIsNeverAMiss(t *testing.T) {
	g := newRig(t)
	refs := g.publishDistinct(5)
	l := g.open(refs)
	g.settle(l)
	l.Close()
	g.start(g.dir)
	g.flipBit(g.Path(refs[0].ID))
	g.must(os.Remove(filepath.Join(g.store, refs[0].ID.String())))

	l = g.open(refs)
	g.compare(l, idOf(70), nil)
	_, _, _, err := l.Find(idOf(7), nil)
	if !errors.Is(err, ErrUnavailable) || !errors.Is(err, blobstore.ErrUnavailable) || errors.Is(err, errGone) || !l.Stale() {
		t.Errorf("the lookup gives %v, and the list is stale: %v", err, l.Stale())
	}
	next := g.List(refs)
	defer next.Close()
	if err := next.Load(t.Context(), g.download, false); !errors.Is(err, errGone) {
		t.Errorf("the next list gives %v", err)
	}
}

func TestPruneSparesWhatIsInUse(t *testing.T) {
	g := newRig(t)
	refs := g.publishDistinct(6)
	l := g.open(refs)
	g.settle(l)
	g.must(g.Prune(nil))
	g.fetches.Store(0)
	for n := range uint64(6) {
		g.compare(l, idOf(50*n), nil)
	}
	if n := g.fetches.Load(); n > 0 {
		t.Errorf("%d segments of an open list were pruned", n)
	}

	l.Close()
	g.must(g.Prune(nil))
	if left, _ := filepath.Glob(filepath.Join(g.dir, "[0-9a-f]*")); len(left)+len(g.runFiles())+len(g.segments) > 0 {
		t.Errorf("%v, %v and %d states are left", left, g.runFiles(), len(g.segments))
	}
}

func TestAddedSegmentStaysOnlyIfStored(t *testing.T) {
	g := newRig(t)
	for _, stored := range []bool{false, true} {
		f := g.write(t.TempDir(), 1, g.r.Uint64)
		l, err := g.Add(1, []index.File{f})
		g.must(err)
		if stored {
			g.Stored(f.ID)
		}
		l.Close()
		if _, err := os.Stat(g.Path(f.ID)); (err == nil) != stored {
			t.Errorf("stored %v: %v", stored, err)
		}
	}
}

func TestTableLeavesTheReserveFree(t *testing.T) {
	g := newRig(t)
	g.shared.reserve = 1 << 20
	g.shared.SpaceOf = func(string) (hostfs.Space, error) { return hostfs.Space{Total: 1 << 30, Free: 1<<20 + 100}, nil }
	l := g.open(g.publishDistinct(20))
	g.settle(l)
	if err := g.Err(); !errors.Is(err, ErrNoSpace) || len(g.runFiles()) > 0 {
		t.Errorf("runs %v, error %v", g.runFiles(), err)
	}
	g.compare(l, idOf(777), nil)
}

// The first read after a restart has to verify every segment that no run covers.
func TestIndexWithRunsCoversEveryLargeSegment(t *testing.T) {
	g := newRig(t)
	refs := g.publishDistinct(4)
	g.settle(g.open(refs[:3]))
	l := g.open(refs)
	g.settle(l)
	if direct := l.currentPlan().direct; len(direct) > 0 {
		t.Errorf("no run covers the segments %v", direct)
	}
}

func TestAllocateRefusesTheReserve(t *testing.T) {
	for _, c := range []struct {
		total, fits int64
		useReserve  bool
	}{{1 << 20, 400, false}, {1 << 20, 1900, true}, {16_000, 1200, false}} {
		h := NewShared(nil, 1600, false)
		h.SpaceOf = func(string) (hostfs.Space, error) { return hostfs.Space{Total: c.total, Free: 2000}, nil }
		if room, known := h.Room(""); !known || (room == c.fits) == c.useReserve {
			t.Errorf("%+v: room for %d bytes", c, room)
		}
		for range 2 {
			done, err := h.Allocate("", c.fits, c.useReserve)
			if err != nil {
				t.Fatalf("%+v: %v", c, err)
			}
			if _, err := h.Allocate("", 1, c.useReserve); !errors.Is(err, ErrNoSpace) {
				t.Errorf("%+v: one more byte gives %v", c, err)
			}
			done()
		}
	}
}

func TestDiskThatKeepsCorruptingRunsGetsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		l := g.open(g.publishDistinct(5))
		for range 2 {
			g.settle(l)
			g.must(os.Truncate(g.runFiles()[0], 100))
			g.compare(l, idOf(7), nil)
		}
		g.settle(l)
		if g.Err() == nil || len(g.runFiles()) > 0 {
			t.Errorf("runs %v, error %v", g.runFiles(), g.Err())
		}
	})
}

func TestTableDeletesWhatIsNoRun(t *testing.T) {
	g := newRig(t)
	refs := g.publishDistinct(5)
	l := g.open(refs)
	g.settle(l)
	l.Close()
	path := g.runFiles()[0]
	g.must(os.Rename(path, path+"-temporary")) // intact, but perhaps not durable
	g.must(os.WriteFile(path, []byte("another format"), 0o600))
	g.List(refs).Close()
	if left, err := os.ReadDir(filepath.Dir(path)); len(left) > 0 || err != nil {
		t.Errorf("%v are left: %v", left, err)
	}
}
