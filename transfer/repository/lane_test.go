package repository

import (
	"testing"

	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// Interleaved frames from two sources go to separate packs, once there is more than one pack of data and enough memory
// for two.
func TestSourcesFillPacksOfTheirOwn(t *testing.T) {
	for name, c := range map[string]struct {
		memory int64
		apart  bool
	}{
		"enough memory": {64 << 20, true},
		"one pack":      {dataBuffer + nodeBuffer, false},
	} {
		t.Run(name, func(t *testing.T) {
			g := newRig(t)
			g.pool = buffer.New(c.memory)
			w := g.writer(t, 7, nil)
			frames := g.frames(t, 400, 4, 80_000) // about 40 MB
			source := map[digest.Digest]int{}
			var ids []chunk.ID
			for i, m := range frames {
				source[m.id] = i % 2
				ids = append(ids, m.refs[0].ID)
				if err := w.Add(t.Context(), pack.Data, Lane(i%2, uint64(i)), m.stored, m.id, uint32(len(m.plain)), m.refs); err != nil {
					t.Fatal(err)
				}
			}
			refs, err := w.Finish(t.Context(), digest.Of([]byte("root")), digest.Of([]byte("table")), 1<<30)
			if err != nil {
				t.Fatal(err)
			}
			packs := map[digest.Digest]map[int]int{} // frames of each source
			err = open(t, g.repo, refs).LookupAll(ids, func(_ int, loc index.Location) error {
				if packs[loc.Pack] == nil {
					packs[loc.Pack] = map[int]int{}
				}
				packs[loc.Pack][source[loc.FrameID]]++
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			mixed := 0
			for _, by := range packs {
				if len(by) > 1 {
					mixed++
				}
			}
			t.Logf("%d packs, %d of them mixed", len(packs), mixed)
			if len(packs) < 3 || c.apart && mixed > 1 || !c.apart && mixed < len(packs)-1 {
				t.Errorf("of %d packs %d hold frames of both sources", len(packs), mixed)
			}
		})
	}
}

// Adjacent lanes of one source share a pack and keep their order in it.
func TestLane(t *testing.T) {
	for source := range 4 {
		for n := range uint64(100) {
			lane := Lane(source, n)
			if s := streamOf(pack.Data, lane); s.n != uint64(source%dataStreams) {
				t.Errorf("source %d: lane %d belongs to stream %d", source, lane, s.n)
			}
			if n > 0 && lane <= Lane(source, n-1) {
				t.Errorf("source %d: lane %d comes before that of %d", source, lane, n-1)
			}
		}
	}
	if a, b := streamOf(pack.Nodes, 0), streamOf(pack.Nodes, laneBlock); a != b {
		t.Errorf("nodes belong to streams %v and %v", a, b)
	}
}

// Hasten uploads packs that are full enough and leaves the others open.
func TestHasten(t *testing.T) {
	g := newRig(t)
	w := g.writer(t, 7, nil)
	frames := g.twoPacks(t)
	var bytes, n int
	for bytes < minEarlyPack/2 {
		frames[n].add(t, w, pack.Data)
		bytes += len(frames[n].stored)
		n++
	}
	sent := func() int { // includes uploads in progress
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(w.recent.All()) + len(w.open) - len(w.filling)
	}
	if w.Hasten(); sent() != 0 {
		t.Errorf("%d packs uploaded for %d bytes", sent(), bytes)
	}
	for bytes < minEarlyPack {
		frames[n].add(t, w, pack.Data)
		bytes += len(frames[n].stored)
		n++
	}
	if w.Hasten(); sent() != 1 {
		t.Errorf("%d packs uploaded for %d bytes, want 1", sent(), bytes)
	}
	frames[n].add(t, w, pack.Data)
	refs, err := w.Finish(t.Context(), digest.Of([]byte("root")), digest.Of([]byte("table")), 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	assertContains(t, open(t, g.repo, refs), frames[:n+1])
	w.Close()
	w.Hasten() // does nothing after Close
}
