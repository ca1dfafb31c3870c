package collect_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"loggia/blobstore"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/scale"
	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// spare is a collect.Space of a fixed size.
type spare int64

func (s spare) SpareBytes(context.Context) int64 { return int64(s) }

const unlimited = spare(math.MaxInt64)

// rebuild returns a copy of a model with new chunks in some places, and one run that has moved.
func (g *harness) rebuild(m servetest.Model, places int) servetest.Model {
	m = slices.Clone(m)
	for range places {
		at := g.rnd.IntN(len(m))
		for i := at; i < min(len(m), at+1+g.rnd.IntN(8)); i++ {
			m[i] = g.rnd.Uint64()
		}
	}
	at := g.rnd.IntN(len(m) - 40)
	moved := slices.Clone(m[at : at+40])
	return slices.Insert(slices.Delete(m, at, at+40), g.rnd.IntN(len(m)-40), moved...)
}

const agedBuilds = 10

var newest = version(agedBuilds)

// agedModels returns a repository with all builds of a model, of which the newest is current and scattered.
func agedModels(t *testing.T, s blobstore.Store, chunks int) *harness {
	g := newHarness(t, s)
	m := servetest.NewModel(1, chunks)
	for n := 1; n <= agedBuilds; n++ {
		m = g.rebuild(m, chunks/100)
		g.model(version(n), m, true)
	}
	g.space, g.current = unlimited, []string{newest}
	g.lastBuild = g.Epoch
	return g
}

// agedDisks is like agedModels with real chunks.
func (g *harness) agedDisks() {
	d := g.noise(3 << 20)
	g.publish(version(1), d)
	for n := 2; n <= agedBuilds; n++ {
		d = bytes.Clone(d)
		at := n * len(d) / (agedBuilds + 2)
		copy(d[at:], g.noise(len(d)/agedBuilds/2))
		g.publish(version(n), d, version(n-1))
	}
	g.space, g.current = unlimited, []string{newest}
	g.lastBuild = g.Epoch
}

// packChanges returns how often a reader of a disk moves to another pack. It leaves out what the last build has
// stored, which may stay where it is.
func (g *harness) packChanges(name string) (changes int) {
	g.t.Helper()
	v := g.View()
	root, err := manifest.Open(g.t.Context(), v, g.disks[name].Root)
	g.must(err)
	var last index.Pack
	g.must(manifest.Walk(g.t.Context(), v, root, func(_ int64, leaf *manifest.Leaf) error {
		var ids []chunk.ID
		for _, ref := range leaf.Distinct() {
			ids = append(ids, ref.ID)
		}
		packs := make([]index.Pack, len(ids))
		g.must(v.LookupAll(ids, func(i int, loc index.Location) error {
			packs[i] = loc.In()
			return nil
		}))
		for _, p := range packs {
			if p.Epoch == g.lastBuild {
				continue
			}
			if p != last && last != (index.Pack{}) {
				changes++
			}
			last = p
		}
		return nil
	}))
	return changes
}

// wantRest asserts that two more collections rewrite nothing.
func (g *harness) wantRest() {
	g.t.Helper()
	for _, run := range []string{"second", "third"} {
		if r := g.mustCollect(); r.Defragmented > 0 || r.Obstacle != collect.NoObstacle {
			g.t.Fatalf("the %s collection: %+v", run, r)
		}
	}
}

// collectChunks runs a collection, and returns the chunks that it has defragmented. Those are all that it writes before it compacts.
func (g *harness) collectChunks() (r collect.Report, moved []chunk.ID) {
	g.t.Helper()
	defragmenting := false
	g.progress = func(w *repository.Writer, p collect.Progress) {
		switch p.Phase {
		case collect.Defragmenting:
			defragmenting = true
		case collect.Compacting, collect.Listing:
			if !defragmenting {
				return
			}
			defragmenting = false
			g.must(w.Packs(g.t.Context(), func(_ index.Pack, dir *pack.Directory) error {
				for _, f := range dir.Frames {
					for _, ref := range f.Chunks {
						moved = append(moved, ref.ID)
					}
				}
				return nil
			}))
		}
	}
	r = g.mustCollect()
	g.progress = nil
	if (r.Defragmented > 0) != (len(moved) > 0) {
		g.t.Fatalf("%d chunks were seen to move: %+v", len(moved), r)
	}
	return r, moved
}

func TestDefragmentationPutsTheCurrentDiskInOrder(t *testing.T) {
	key, err := frame.NewKey(bytes.Repeat([]byte{7}, 32))
	if err != nil {
		t.Fatal(err)
	}
	for name, keys := range map[string]repository.KeySource{"plain": nil, "encrypted": fixedKey{key}} {
		t.Run(name, func(t *testing.T) {
			g := newHarness(t, servetest.Memory())
			g.Repo.Encryption = keys
			g.agedDisks()
			before := g.packChanges(newest)
			_, size := g.keys()

			r := g.mustCollect()
			if after := g.packChanges(newest); r.Defragmented == 0 || before < agedBuilds || after > before/3 {
				t.Errorf("%d changes of pack, and then %d: %+v", before, after, r)
			}
			if _, after := g.keys(); after > size+size/10 {
				t.Errorf("the store has grown from %d to %d bytes", size, after)
			}
			g.wantRest()
			g.clean()
			g.check()
			for id := range g.ids(g.disks[newest]) {
				loc, _, err := g.View().Lookup(id)
				g.must(err)
				stored, err := g.Repo.ReadFrame(t.Context(), loc, nil)
				g.must(err)
				if loc.Kind == 'p' && frame.IsSealed(stored) != (keys != nil) {
					t.Fatalf("frame %s: encrypted is %t", loc.FrameID.Short(), keys == nil)
				}
			}
		})
	}
}

type fixedKey struct{ key *frame.Key }

func (k fixedKey) DataKey(context.Context) (*frame.Key, error) { return k.key, nil }

// Ten images are built on one base, which changes too. The first has two channels on neighboring builds, and another one
// that stays behind. Versions expire, and segments are merged in any order.
func TestDefragmentationComesToRest(t *testing.T) {
	for range scale.Of(1, 5) {
		g := newHarness(t, servetest.Memory())
		g.space = unlimited
		g.uncompressed = true // like those of models, which would otherwise shrink to 5% when they move
		base := servetest.NewModel(0, scale.Of(600, 1200))
		own := make([]servetest.Model, 10)
		kept := make([][]string, len(own)) // oldest first
		var stable string
		rewrites, late := 0, 0
		for build := range scale.Of(8, 30) {
			base = g.rebuild(base, 12)
			g.current = nil
			for image := range own {
				if build == 0 {
					own[image] = servetest.NewModel(uint32(image+1), 100+g.rnd.IntN(300))
				}
				if build == 0 || image == 0 || g.rnd.IntN(4) == 0 {
					own[image] = g.rebuild(own[image], 3)
					m := slices.Clone(base)
					for run := range slices.Chunk(own[image], 50) {
						m = slices.Insert(m, int(run[0]%uint64(len(m))), run...)
					}
					kept[image] = append(kept[image], fmt.Sprint(image, "/", build))
					g.model(kept[image][len(kept[image])-1], m, g.rnd.IntN(20) > 0)
				}
				if build%5 == 0 {
					stable = kept[0][len(kept[0])-1]
				}
				for len(kept[image]) > 3 && kept[image][0] != stable {
					g.remove(kept[image][0])
					kept[image] = kept[image][1:]
				}
				last := len(kept[image]) - 1
				g.current = append(g.current, kept[image][last])
				if image == 0 {
					g.current = append(g.current, kept[0][max(0, last-1)], stable)
				}
			}
			if g.rnd.IntN(2) == 0 {
				g.merge(g.rnd.Perm(len(g.Live))[:2])
			}
			if build < 5 { // a reframed model has very large frames, which hide scatter, so it first ages without compaction
				continue
			}
			first, written := g.collectChunks()
			if first.Defragmented > 0 {
				rewrites++
			}
			// The second run may make a postponed rewrite, since the first can put another copy of a chunk first, or add
			// scatter by compaction. It must leave alone what the first has defragmented.
			second, again := g.collectChunks()
			if second.Defragmented > 0 {
				late++
				if slices.ContainsFunc(again, func(id chunk.ID) bool { return slices.Contains(written, id) }) {
					t.Fatalf("the second collection has moved chunks of the first: %+v", second)
				}
			}
			third := g.mustCollect()
			if third.Defragmented > 0 || second.Obstacle != collect.NoObstacle || third.Obstacle != collect.NoObstacle {
				t.Fatalf("the second collection: %+v\nthe third: %+v", second, third)
			}
		}
		g.checkModels()
		if rewrites == 0 || late > 2 || late >= rewrites {
			t.Errorf("%d first and %d second collections have defragmented", rewrites, late)
		}
	}
}

func TestSmallChangesAreGatheredWithoutTheRest(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.OneModelPack = true // as for a real extent; the borders of small packs would use up the tolerance
	m := servetest.NewModel(1, 1024)
	for n := 1; n <= agedBuilds; n++ {
		m[n*90] = g.rnd.Uint64()
		g.model(version(n), m, true)
	}
	g.space, g.current = unlimited, []string{newest}
	if r := g.mustCollect(); r.Defragmented == 0 || r.Defragmented > int64(len(m.Bytes()))/20 {
		t.Errorf("%+v", r)
	}
	g.wantRest()
	g.checkModels()
}

// The old copies may stay, and a merge of segments may put them first again.
func TestOldCopiesCauseNoFurtherRewrite(t *testing.T) {
	g := agedModels(t, servetest.Memory(), 2048)
	g.most = 1 // few packs can be deleted in a run
	if r := g.mustCollect(); r.Defragmented == 0 {
		t.Fatalf("%+v", r)
	}
	slices.Reverse(g.Live)
	g.most = 0
	g.wantRest()
	if changes := g.packChanges(newest); changes > 4 {
		t.Errorf("%d changes of pack: the new copies were dropped", changes)
	}
	g.checkModels()
}

// The second disk's few old chunks each follow a chunk of the first disk, so a lookup reaches their old copies.
func TestCopiesThatNoLookupReachesAreNotWrittenAgain(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	old := servetest.NewModel(1, 1024)
	g.model("old", old, true)
	first, second := slices.Clone(old), servetest.NewModel(2, 500)
	for n := range 20 {
		at := n*3*servetest.ModelFrame + 1
		first[at] = g.rnd.Uint64()
		second = slices.Insert(second, n*25, old[at-1:at+1]...)
	}
	g.model("first", first, true)
	g.model("second", second, true)
	g.space, g.current = unlimited, []string{"first", "second"}
	if _, moved := g.collectChunks(); len(moved) != 20 {
		t.Fatalf("%d chunks have moved", len(moved))
	}
	g.wantRest()
	g.checkModels()

	for _, name := range []string{"old", "second"} {
		g.remove(name)
	}
	g.current, g.purge = []string{"first"}, true
	g.mustCollect()
	records := g.records()
	for _, ref := range second.Refs() {
		if records[ref.ID] > 0 && !slices.Contains(first.Refs(), ref) {
			t.Fatalf("chunk %s has outlived its disks", ref.ID.Short())
		}
	}
	g.checkModels()
}

func TestNothingIsRewrittenForNoGain(t *testing.T) {
	for name, fill := range map[string]func(*harness){
		"a new disk":  func(g *harness) { g.publish("a", servetest.NewDisk(g.rnd, scale.Of(6<<20, 64<<20))) },
		"a new model": func(g *harness) { g.model("a", servetest.NewModel(1, 5000), true) },
		"a small change": func(g *harness) {
			g.publish("old", servetest.Solid(g.rnd, 3<<20))
			g.publish("a", servetest.Change(g.rnd, g.disks["old"].bytes, 2), "old")
		},
		"a small disk": func(g *harness) {
			d := servetest.Solid(g.rnd, 64<<10)
			for range agedBuilds {
				d = servetest.Change(g.rnd, d, 1)
				if _, exists := g.disks["a"]; exists {
					g.remove("a")
				}
				g.publish("a", d)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := newHarness(t, servetest.Memory())
			fill(g)
			g.space, g.current = unlimited, []string{"a"}
			g.wantRest()
		})
	}
}

// In a large store, the old copies are far below the share of dead data that starts a compaction.
func TestOldCopiesAreFreedBesideOtherImages(t *testing.T) {
	g := agedModels(t, servetest.Memory(), 1024)
	g.model("other", servetest.NewModel(2, 20_000), true)
	before := len(g.records())
	if r := g.mustCollect(); r.Defragmented == 0 {
		t.Fatalf("%+v", r)
	}
	records := 0
	for _, n := range g.records() {
		records += n
	}
	if records > before+200 {
		t.Errorf("%d records for %d chunks", records, before)
	}
	g.checkModels()
}

func TestDryRunCountsScatteredData(t *testing.T) {
	store := faults.New(servetest.Memory())
	g := agedModels(t, store, 2048)
	g.compact = false
	puts := store.Calls(faults.Put)
	due := g.mustCollect().Defragmented
	if store.Calls(faults.Put) != puts {
		t.Error("it has written objects")
	}
	g.compact = true
	if r := g.mustCollect(); due == 0 || r.Defragmented != due {
		t.Errorf("%d bytes were due: %+v", due, r)
	}
}

func TestDefragmentationStaysWithinItsSpace(t *testing.T) {
	g := agedModels(t, servetest.Memory(), 4096)
	g.space = spare(0)
	r := g.mustCollect()
	if r.Obstacle != collect.NoSpace || r.Written > 0 || r.SpaceWanted == 0 {
		t.Fatalf("without space: %+v", r)
	}
	space := r.SpaceWanted
	g.space = spare(space)
	if r := g.mustCollect(); r.Obstacle != collect.NoSpace || r.Defragmented == 0 || r.Defragmented > space/2 {
		t.Fatalf("with %d bytes: %+v", space, r)
	}
	g.space = unlimited
	g.mustCollect()
	g.wantRest()
	g.checkModels()
}

// The store acknowledges the new packs, but has corrupted them.
func TestDefragmentedPacksAreReadBack(t *testing.T) {
	store := faults.New(servetest.Memory())
	g := newHarness(t, store)
	g.model(version(1), servetest.NewModel(1, 1024), true)
	m := servetest.NewModel(1, 1024)
	for n := 2; n <= agedBuilds; n++ {
		for i := n; i < len(m); i += 30 {
			m[i] = g.rnd.Uint64()
		}
		g.model(version(n), m, true)
		g.remove(version(n - 1))
	}
	g.space, g.current = unlimited, []string{newest}
	store.Add(faults.Rule{Op: faults.Put, Prefix: g.Repo.Keys.Prefix() + "p/", Damage: true, Flip: 100})
	if _, err := g.collect(); !errors.Is(err, repository.ErrDamaged) {
		t.Errorf("got %v", err)
	}
	store.Heal()
	g.checkModels()
}

// A run is killed at each of its writes and deletions in turn.
func TestInterruptedDefragmentation(t *testing.T) {
	for _, op := range []faults.Op{faults.Put, faults.Delete} {
		store := faults.New(servetest.Memory())
		g := agedModels(t, store, 1024)
		for after := 0; ; after++ {
			store.Add(faults.Rule{Op: op, From: after + 1, Err: blobstore.ErrUnavailable})
			_, err := g.collect()
			store.Heal()
			g.checkModels()
			if err == nil {
				break
			}
		}
		if changes := g.packChanges(newest); changes > 0 {
			t.Errorf("%v: %d changes of pack", op, changes)
		}
		g.wantRest()
	}
}

func TestDamagedExtentIsLeftAlone(t *testing.T) {
	g := agedModels(t, servetest.Memory(), 3072)
	ids := g.ids(g.disks[newest])
	var bad index.Location
	for _, ref := range servetest.NewModel(1, 3072).Refs() {
		if _, used := ids[ref.ID]; used {
			loc, _, err := g.View().Lookup(ref.ID)
			g.must(err)
			bad = loc
			break
		}
	}
	key := g.Repo.Keys.Pack(bad.Kind, bad.Epoch, bad.Pack)
	g.must(g.Store.Put(t.Context(), key, make([]byte, bad.PackSize)))

	r := g.mustCollect()
	if r.Obstacle != collect.Unreadable || !slices.Equal(r.Damaged, []index.Pack{bad.In()}) {
		t.Errorf("%+v", r)
	}
	g.adjust = func(s *collect.State) { s.Damaged = append(s.Damaged, bad.Pack) }
	if r := g.mustCollect(); r.Defragmented > 0 {
		t.Errorf("once the damage is known: %+v", r)
	}
	if keys, _ := g.keys(); !slices.Contains(keys, key) {
		t.Error("the damaged pack is gone")
	}
}

// A publish that began before the run relies on the old copies, and completes before the list is committed.
func TestPublishesBesideDefragmentation(t *testing.T) {
	g := agedModels(t, servetest.Memory(), 2048)
	g.remove(version(1))
	n := 0
	g.collectBeside(3, func() {
		n++
		g.model(fmt.Sprint("beside", n), g.rebuild(servetest.NewModel(1, 2048), 5), true)
		g.merge([]int{0, len(g.Live) - 1})
	})
	g.checkModels()
	g.wantRest()
	if changes := g.packChanges(newest); changes > 20 {
		t.Errorf("%d changes of pack", changes)
	}
}
