package collect_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"loggia/blobstore"
	"loggia/testing/harness/scale"
	"loggia/transfer/manifest"
	"loggia/transfer/replicate"
	"loggia/transfer/scrub"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

// scattered publishes two versions of which the second changes much, and deletes the first, so that most packs hold little that is live.
func scattered(t *testing.T, s blobstore.Store, quickSize int) *harness {
	g := newHarness(t, s)
	d := servetest.Solid(g.rnd, scale.Of(quickSize, 24<<20))
	g.publish(version(1), d)
	for at := 0; at+3<<20 < len(d); at += 6 << 20 { // half of each pack
		copy(d[at:at+3<<20], servetest.NewDisk(g.rnd, 3<<20))
	}
	g.publish(version(2), servetest.Disk(append([]byte(nil), d...)), version(1))
	g.remove(version(1))
	return g
}

// Compaction creates frames that are in no frame table. The disk can still be read and replicated, and passes a scrub.
func TestCompactedDiskIsUsable(t *testing.T) { compactedServes(t, servetest.Memory()) }

func compactedServes(t *testing.T, s blobstore.Store) {
	g := scattered(t, s, 12<<20)
	r := g.mustCollect()
	if r.Compacted == 0 || r.CompactedChunks == 0 {
		t.Fatalf("nothing was compacted: %+v", r)
	}
	g.check()
	d := g.disks[version(2)]

	to := servetest.New(t, servetest.Memory())
	view := to.View()
	w := to.Writer(view)
	from := serve.Local{View: g.View(), Label: "compacted", Options: serve.Options{Pool: g.Reads, Decoder: g.Decoder, Encoder: g.Encoder}}
	var last replicate.Progress
	g.must(replicate.Run(t.Context(), replicate.NewTarget(view, w), replicate.Options{Disk: replicate.Identity{Root: d.Root, Table: d.Table},
		Sources: []replicate.Source{replicate.OneByOne(from)}, TempDir: t.TempDir(), Pool: to.Scratch, Decoder: to.Decoder, Progress: func(p replicate.Progress) { last = p }}))
	to.Finish(w, d.Result)
	to.Check(d.Result, d.bytes)
	if last.Total == 0 || last.Have+last.Sent != last.Total {
		t.Errorf("progress %+v", last)
	}

	g.clean()
}

// clean asserts that a scrub finds nothing.
func (g *harness) clean() {
	g.t.Helper()
	var bad []scrub.Finding
	g.must(scrub.Run(context.Background(), scrub.Options{Repository: g.Repo, State: g.state(), TempDir: g.t.TempDir(), Found: func(f scrub.Finding) error {
		bad = append(bad, f)
		return nil
	}}))
	if len(bad) > 0 {
		g.t.Errorf("a check finds %+v", bad)
	}
}

// noise returns an incompressible disk without holes, which fills its packs.
func (g *harness) noise(n int) servetest.Disk {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], g.rnd.Uint64())
	d := make(servetest.Disk, n)
	rand.NewChaCha8(seed).Read(d)
	return d
}

// Compacting only some packs of a segment leaves no unreferenced segment behind.
func TestCompactionLeavesNoOrphanSegment(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	d := g.noise(scale.Of(22<<20, 48<<20)) // at least 3 packs
	g.publish(version(1), d)
	d = bytes.Clone(d)
	for at := 0; at < len(d)/2; at += 4 << 20 { // a step below the pack size gives every pack both live and dead data
		copy(d[at:], g.noise(3<<20))
	}
	g.publish(version(2), d, version(1))
	g.remove(version(1))
	if r := g.mustCollect(); r.Compacted == 0 || r.CompactedChunks == 0 {
		t.Fatalf("nothing was compacted: %+v", r)
	}
	g.clean()
	g.check()
}

// A publish deduplicates against a compacted base, and gets a complete frame table.
func TestPublishOnCompactedBase(t *testing.T) {
	g := scattered(t, servetest.Memory(), 15<<20) // more than the limit below
	g.mustCollect()
	next := servetest.Change(g.rnd, g.disks[version(2)].bytes, 3)
	_, before := g.keys()
	g.publish(version(3), next, version(2))
	_, after := g.keys()
	if after-before > 6<<20 {
		t.Errorf("a small change took %d bytes", after-before)
	}
	g.check()
	view := g.View()
	root, err := manifest.Open(t.Context(), view, g.disks[version(3)].Root)
	g.must(err)
	table, err := manifest.OpenTable(t.Context(), view, g.disks[version(3)].Table, root)
	g.must(err)
	g.must(manifest.WalkTable(t.Context(), view, root, table, func(int64, *manifest.Leaf, *manifest.TableLeaf) error { return nil }))
	g.remove(version(2))
	g.mustCollect()
	g.check()
}

// Unreadable packs are reported and kept, and do not block the collection.
func TestLostWhileCompacting(t *testing.T) {
	g := scattered(t, servetest.Memory(), 6<<20)
	keys, _ := g.keys()
	for _, k := range keys {
		if k[len(g.Repo.Keys.Prefix())] != 'p' {
			continue
		}
		info, err := g.Store.Stat(t.Context(), k)
		g.must(err)
		g.must(g.Store.Put(t.Context(), k, make([]byte, info.Size)))
	}
	live := slices.Clone(keys)
	r := g.mustCollect()
	if len(r.Damaged) == 0 {
		t.Error("no damaged pack was reported")
	}
	after, _ := g.keys()
	for _, p := range r.Damaged {
		if k := g.Repo.Keys.Pack(p.Kind, p.Epoch, p.ID); !slices.Contains(after, k) || !slices.Contains(live, k) {
			t.Errorf("%s is gone", k)
		}
	}
}

// Intact packs are compacted even if others are damaged.
func TestSomeDamagedPacks(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	d := g.noise(scale.Of(14<<20, 64<<20)) // at least 2 or 8 packs
	g.publish(version(1), d)
	packs := g.packsLargestFirst()
	for at := 0; at < len(d); at += 1 << 20 {
		copy(d[at:], g.noise(512<<10))
	}
	g.publish(version(2), servetest.Disk(bytes.Clone(d)), version(1))
	g.remove(version(1))

	// The first version's packs are now half live. A collection leaves a small one alone, because it tolerates some dead
	// data, and it would then not see that pack's damage. The sizes of the last packs depend on the order of the workers.
	damaged := packs[:scale.Of(1, 3)]
	for _, p := range damaged {
		g.must(g.Store.Put(t.Context(), p.Key, make([]byte, p.Size)))
	}

	r := g.mustCollect()
	if len(r.Damaged) == 0 || r.Compacted == 0 || r.GarbageBytes == 0 {
		t.Errorf("%+v", r)
	}
	for _, p := range r.Damaged {
		key := g.Repo.Keys.Pack(p.Kind, p.Epoch, p.ID)
		if !slices.ContainsFunc(damaged, func(i blobstore.Info) bool { return i.Key == key }) {
			t.Errorf("the intact pack %s is reported as damaged", key)
		}
	}
}

// packsLargestFirst lists the store's data packs.
func (g *harness) packsLargestFirst() (packs []blobstore.Info) {
	g.t.Helper()
	g.must(g.Store.List(g.t.Context(), g.Repo.Keys.Prefix()+"p/", "", func(i blobstore.Info) error {
		packs = append(packs, i)
		return nil
	}))
	slices.SortFunc(packs, func(a, b blobstore.Info) int { return cmp.Compare(b.Size, a.Size) })
	return packs
}
