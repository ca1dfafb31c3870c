package collect_test

import (
	"context"
	"slices"
	"testing"

	"loggia/internal/digest"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/scale"
	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// model stores a model under a name. With deduplicate, it leaves out the chunks that the repository has.
func (g *harness) model(name string, m servetest.Model, deduplicate bool) {
	g.t.Helper()
	var known *repository.View
	if deduplicate {
		known = g.View()
	}
	g.disks[name] = testDisk{Result: g.WriteModel(m, known)}
}

// merge replaces some live segments with one, as a publish does.
func (g *harness) merge(which []int) {
	g.t.Helper()
	w := g.Writer(nil)
	add, remove, err := w.Rewrite(g.t.Context(), g.View(), which, nil)
	g.must(err)
	g.must(w.Close())
	g.Live = append(add, slices.DeleteFunc(slices.Clone(g.Live), func(s repository.SegmentRef) bool { return slices.Contains(remove, s.ID) })...)
}

// checkModels asserts that the index lists all chunks of all disks, and that its packs are intact.
func (g *harness) checkModels() {
	g.t.Helper()
	v := g.View()
	for name, d := range g.disks {
		if _, err := v.PacksOf(g.t.Context(), d.Root, d.Table); err != nil {
			g.t.Fatalf("%s: %v", name, err)
		}
	}
	g.must(v.Packs(func(_ int, p index.Pack, _ *pack.Directory) error { return g.Repo.VerifyPack(g.t.Context(), p) }))
}

// records returns how often the index lists each chunk.
func (g *harness) records() map[chunk.ID]int {
	g.t.Helper()
	count := map[chunk.ID]int{}
	g.must(g.View().Packs(func(_ int, _ index.Pack, dir *pack.Directory) error {
		for _, f := range dir.Frames {
			for _, ref := range f.Chunks {
				count[ref.ID]++
			}
		}
		return nil
	}))
	return count
}

// Disks that share chunks come and go, also during runs, and segments are merged. No disk loses a chunk, and a purge at the
// end leaves exactly the chunks of the remaining disks.
func TestRandomHistories(t *testing.T) {
	for range scale.Of(2, 60) {
		g := newHarness(t, servetest.Memory())
		var history []servetest.Model
		publish := func() {
			m := servetest.NewModel(uint32(len(history)), 100+g.rnd.IntN(1500))
			for range min(len(history), g.rnd.IntN(4)) { // from disks that may have been deleted
				old := history[g.rnd.IntN(len(history))]
				at := g.rnd.IntN(min(len(old), len(m)))
				copy(m[at:], old[at:at+g.rnd.IntN(len(old)-at)])
			}
			history = append(history, m)
			g.model(version(len(history)), m, g.rnd.IntN(4) > 0)
			if first := g.rnd.IntN(len(g.Live)); g.rnd.IntN(2) == 0 && first > 0 {
				g.merge([]int{0, first})
			}
		}
		for range 4 {
			for range 3 {
				publish()
			}
			for n := range history {
				if _, exists := g.disks[version(n+1)]; exists && g.rnd.IntN(3) == 0 {
					g.remove(version(n + 1))
				}
			}
			g.compact = g.rnd.IntN(3) > 0
			g.collectBeside(g.rnd.IntN(4), publish)
			g.checkModels()
		}

		g.compact, g.purge = true, true
		g.mustCollect()
		g.checkModels()
		left := g.records()
		for _, d := range g.disks {
			for id := range g.ids(d) {
				delete(left, id)
			}
		}
		if len(left) > 0 {
			t.Fatalf("%d dead chunks are left after a purge", len(left))
		}
	}
}

// collectBeside runs a collection whose list is rejected n times, because of what meanwhile has done.
func (g *harness) collectBeside(n int, meanwhile func()) {
	g.t.Helper()
	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	g.must(r.Survey(g.t.Context(), g.state()))
	c, err := r.Condemn(g.t.Context())
	g.must(err)
	for range n {
		meanwhile()
		g.must(r.Renew(g.t.Context(), g.state()))
		c, err = r.Condemn(g.t.Context())
		g.must(err)
	}
	for _, id := range c.Remove {
		if !slices.ContainsFunc(g.Live, func(s repository.SegmentRef) bool { return s.ID == id }) {
			g.t.Fatalf("the removed segment %s is not live", id.Short())
		}
	}
	if !c.List.IsZero() {
		g.commit(c, w.Epoch())
	}
	g.must(g.sweep())
}

// Two writers have stored most of their chunks twice. A walk of either disk meets both copies.
func TestInterleavedDuplicatesAreFreed(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	older, newer := servetest.NewModel(1, 2000), servetest.NewModel(1, 2000)
	for i := 0; i < len(older); i += servetest.ModelFrame {
		older[i] += 1 << 32
	}
	g.model("older", older, false)
	g.model("newer", newer, false)
	g.mustCollect()
	g.checkModels()
	twice := 0
	for _, n := range g.records() {
		twice += n - 1
	}
	if twice > len(newer)/4 {
		t.Errorf("%d of %d chunks are still stored twice", twice, len(newer))
	}
}

// A replica that completes during a run needs a chunk of a dead pack, and has a copy of its own. That copy is read first (D2).
func TestLaterDuplicateIsReadFirst(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		g := newHarness(t, servetest.Memory())
		m := servetest.NewModel(1, 100)
		g.model("gone", m, false)
		dead := g.packs()[0]
		g.remove("gone")
		g.collectBeside(1, func() {
			g.model("again", m[:50], false)
			if damaged {
				g.flipAt(without(g.packs(), []string{dead})[0], func([]byte) int { return 100 })
			}
		})
		if stays := slices.Contains(g.packs(), dead); stays != damaged {
			t.Errorf("the new copy is damaged: %t, but the old one stays: %t", damaged, stays)
		}
	}
}

// The run has already written segments without the packs that a later replica reuses.
func TestLaterReuseListsPacksAgain(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	m := servetest.NewModel(1, 1000)
	g.model("gone", m, false)
	before := g.packs()
	g.remove("gone")
	g.collectBeside(1, func() { g.model("again", m[:100], true) })
	g.checkModels()
	if deleted := without(before, g.packs()); len(deleted) != len(before)-1 {
		t.Errorf("%d of %d packs were deleted, want all but one", len(deleted), len(before))
	}
}

// The copy that replaces a dead pack is reported as damaged after the run has read it.
func TestLaterDamageKeepsDuplicates(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.model("one", servetest.NewModel(1, 100), false)
	older := g.packs()
	g.model("two", servetest.NewModel(1, 100), false)
	newer, err := g.Repo.Keys.Parse(without(g.packs(), older)[0])
	g.must(err)
	g.collectBeside(1, func() { g.adjust = func(s *collect.State) { s.Damaged = []digest.Digest{newer.ID} } })
	if !slices.Contains(g.packs(), older[0]) {
		t.Error("the older copy is gone")
	}
}

// A small chunk of a frame that compresses well has less than one stored byte.
func TestTinyLiveShareKeepsAPack(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.compact, g.accept = false, true
	w := g.Writer(nil)
	plain := make([]byte, 256<<10)
	refs := []chunk.Ref{{ID: digest.Of(plain[:8]), Length: 8}, {ID: digest.Of(plain[8:]), Length: uint32(len(plain) - 8)}}
	stored, h, err := frame.Encode(nil, plain, g.Encoder)
	g.must(err)
	g.must(w.Add(t.Context(), pack.Data, 0, stored, frame.ID(stored), h.Plain, refs))
	tree, err := manifest.NewBuilder(servetest.Params(), 8, w.PutNode)
	g.must(err)
	var leaf manifest.Leaf
	leaf.AddChunk(refs[0])
	_, err = tree.AddLeaf(t.Context(), 0, &leaf)
	g.must(err)
	root, err := tree.Finish(t.Context())
	g.must(err)
	g.disks["tiny"] = testDisk{Result: intake.Result{Root: root.ID(), Size: 8}}
	g.Finish(w, g.disks["tiny"].Result)
	g.mustCollect()
	g.checkModels()
}

// A retry writes nothing if the new replica has nothing to do with the garbage.
func TestRetryReusesWhatWasWritten(t *testing.T) {
	f := faults.New(servetest.Memory())
	g := newHarness(t, f)
	g.model("gone", servetest.NewModel(1, 1000), false)
	g.model("stays", servetest.NewModel(2, 1000), false)
	g.merge([]int{0, 1})
	g.remove("gone")
	var puts int
	g.collectBeside(1, func() {
		g.model("new", servetest.NewModel(3, 10), false)
		puts = int(f.Calls(faults.Put))
	})
	if n := int(f.Calls(faults.Put)) - puts; n > 0 {
		t.Errorf("the retry wrote %d objects", n)
	}
	g.checkModels()
}

func TestPhasesAreReported(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	m := servetest.NewModel(1, 1000)
	g.model("gone", m, false)
	g.model("stays", m[:100], true)
	g.remove("gone")
	seen := map[collect.Phase]bool{}
	w := g.Writer(nil)
	r, err := collect.New(collect.Options{Repository: g.Repo, Writer: w, Encoder: g.Encoder, Compact: true,
		Reached: func(context.Context) (uint64, error) { return g.Epoch, nil }, Progress: func(p collect.Progress) { seen[p.Phase] = true }})
	g.must(err)
	defer r.Close()
	g.must(r.Survey(t.Context(), g.state()))
	_, err = r.Condemn(t.Context())
	g.must(err)
	for _, phase := range []collect.Phase{collect.Marking, collect.Assigning, collect.Compacting, collect.Listing, collect.Verifying, collect.Indexing} {
		if !seen[phase] {
			t.Errorf("%s was not reported", phase)
		}
	}
}
