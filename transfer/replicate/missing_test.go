package replicate

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// Measure finds what Run downloads, and a second Measure and Run reuse its nodes.
func TestMeasureAgreesWithRun(t *testing.T) {
	w := smallFixture(t, 24<<20)
	var asked []chunk.ID
	var missing int64
	o := optionsFor(t, w.to, w.v1, &progressChecker{t: t}, recordingSource(newRegionSource("a", w.from, w.to), &asked))
	o.Missing = func(_ []chunk.Ref, stored int64) { missing += stored }
	view := w.to.View()
	nodes, whole, err := Measure(t.Context(), view, o)
	if err != nil || !whole || missing == 0 {
		t.Fatalf("%d bytes, whole: %v, %v", missing, whole, err)
	}
	measured, treeNodes := missing, slices.Clone(asked)

	distinct := map[chunk.ID]bool{}
	for _, id := range treeNodes {
		distinct[id] = true
	}
	repeated := len(treeNodes) - len(distinct) // the leaves of identical spans
	o.Peeked, asked, missing = nodes, nil, 0
	if o.Peeked, _, err = Measure(t.Context(), view, o); err != nil || missing != measured || len(asked) > repeated {
		t.Fatalf("again: %d of %d bytes, %d nodes requested, %v", missing, measured, len(asked), err)
	}

	asked, missing, whole = nil, 0, false
	o.Compared = func(all bool) { whole = all }
	out := w.to.Writer(view)
	if err := Run(t.Context(), NewTarget(view, out), o); err != nil || !whole || missing != measured {
		t.Fatalf("the run found %d of %d bytes, whole: %v, %v", missing, measured, whole, err)
	}
	if slices.ContainsFunc(asked, func(id chunk.ID) bool { return slices.Contains(treeNodes, id) }) {
		t.Error("the run requested a node again")
	}
	w.to.Finish(out, w.v1)
	w.to.Check(w.v1, w.d1)
}

// scatteredDisk has one piece in each MiB: a few bytes that differ from all others, and then a hole.
type scatteredDisk struct{ pieces int64 }

func (d scatteredDisk) Size() int64 { return d.pieces << 20 }

func (d scatteredDisk) NextData(off int64) (start, end int64, err error) {
	start = min((off+1<<20-1)>>20<<20, d.Size())
	return start, min(start+8, d.Size()), nil
}

func (d scatteredDisk) ReadAt(p []byte, off int64) (int, error) {
	clear(p)
	if off%(1<<20) == 0 {
		binary.BigEndian.PutUint64(p, uint64(off)+1)
	}
	return len(p), nil
}

func TestComparisonEndsAtItsLimit(t *testing.T) {
	from, to := servetest.New(t, servetest.Memory()), servetest.New(t, servetest.Memory())
	params := servetest.Params()
	params.HoleBlock = 4 << 10
	disk := from.Publish(scatteredDisk{maxOpen + 100}, params)
	o := optionsFor(t, to, disk, &progressChecker{t: t}, newRegionSource("a", from, to))
	var frames int
	o.Missing = func([]chunk.Ref, int64) { frames++ }
	view := to.View()
	if _, whole, err := Measure(t.Context(), view, o); err != nil || whole || frames != maxOpen {
		t.Fatalf("%d frames, whole: %v, %v", frames, whole, err)
	}

	frames = 0
	var results []bool
	o.Compared = func(whole bool) { results = append(results, whole) }
	out := to.Writer(view)
	if err := Run(t.Context(), NewTarget(view, out), o); err != nil || frames != maxOpen || !slices.Equal(results, []bool{false}) {
		t.Fatalf("the run reported %d frames and %v: %v", frames, results, err)
	}
	to.Finish(out, disk)
}

// pausingTarget accepts nothing for 20 s after each 4 MiB, like a writer whose packs wait for a slow store.
type pausingTarget struct {
	Target
	mu    sync.Mutex
	bytes int
	until time.Time
}

func (p *pausingTarget) Add(ctx context.Context, kind pack.Kind, lane uint64, stored []byte, id chunk.ID, plain uint32, refs []chunk.Ref) error {
	p.mu.Lock()
	if p.bytes += len(stored); p.bytes > 4<<20 {
		p.bytes, p.until = 0, time.Now().Add(20*time.Second)
	}
	until := p.until
	p.mu.Unlock()
	time.Sleep(time.Until(until))
	return p.Target.Add(ctx, kind, lane, stored, id, plain, refs)
}

func TestSlowTargetCausesNoSecondRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 32<<20)
		w.to.Scratch = buffer.New(64 << 20)
		var asked []chunk.ID
		only := recordingSource(at(newRegionSource("a", w.from, w.to), 5*time.Millisecond), &asked)
		view := w.to.View()
		out := w.to.Writer(view)
		defer out.Close()
		o := optionsFor(t, w.to, w.v1, &progressChecker{t: t}, only)
		o.Streams = 4
		if err := Run(t.Context(), &pausingTarget{Target: NewTarget(view, out)}, o); err != nil {
			t.Fatal(err)
		}
		distinct := map[chunk.ID]bool{}
		for _, id := range asked {
			distinct[id] = true
		}
		if len(distinct) != len(asked) {
			t.Errorf("%d of %d chunks were requested twice", len(asked)-len(distinct), len(distinct))
		}
	})
}

func TestSpaceOfAPartlyWantedFrame(t *testing.T) {
	chunks := slices.Repeat([]chunk.Ref{{Length: 1000}}, 10)
	for name, c := range map[string]struct {
		stored uint32
		wanted int
		space  int64
	}{
		"sent whole":       {4000, 5, 4000},
		"compressed again": {4000, 4, 2400},
		"incompressible":   {10_000, 4, 4000},
		"less than a byte": {9, 1, 1},
	} {
		j := job{frame: manifest.Frame{Stored: c.stored, Chunks: chunks}, want: chunks[:c.wanted]}
		if got := j.space(); got != c.space {
			t.Errorf("%s: got %d, want %d", name, got, c.space)
		}
	}
}
