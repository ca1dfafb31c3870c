package collect_test

import (
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// ids returns the chunks and nodes of a disk, including those of its table.
func (g *harness) ids(d testDisk) map[chunk.ID]bool {
	g.t.Helper()
	ids, v := map[chunk.ID]bool{}, g.View()
	visit := manifest.Visitor{Enter: func(id chunk.ID) (bool, error) { ids[id] = true; return true, nil }, Leaf: func(l *manifest.Leaf) error {
		for _, e := range l.Entries {
			if !e.Hole() {
				ids[e.ID] = true
			}
		}
		return nil
	}}
	root, err := manifest.Reach(g.t.Context(), v, d.Root, visit)
	g.must(err)
	g.must(manifest.ReachTable(g.t.Context(), v, root, d.Table, visit))
	return ids
}

// Invariant D7: after a purge, no pack contains a chunk that only deleted versions had. A second purge finds nothing to
// do.
func TestPurge(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	d := servetest.Scaled(g.rnd, 10<<20, 24<<20)
	g.publish(version(1), d)
	g.publish(version(2), servetest.Change(g.rnd, d, 5), version(1))
	alone := g.ids(g.disks[version(1)])
	for id := range g.ids(g.disks[version(2)]) {
		delete(alone, id)
	}
	g.remove(version(1))
	left := func() (n int) {
		t.Helper()
		var listed []string
		g.must(g.View().Packs(func(_ int, p index.Pack, d *pack.Directory) error {
			listed = append(listed, g.Repo.Keys.Pack(p.Kind, p.Epoch, p.ID))
			for i := range d.Frames {
				for _, ref := range d.Frames[i].Chunks {
					if alone[ref.ID] {
						n++
					}
				}
			}
			return nil
		}))
		if stray := without(g.packs(), listed); len(stray) > 0 {
			t.Errorf("%d packs are in no live segment", len(stray))
		}
		return n
	}
	g.mustCollect()
	if left() == 0 {
		t.Fatal("a collection leaves nothing: there is nothing to purge")
	}
	g.purge = true
	g.mustCollect()
	if n := left(); n > 0 {
		t.Errorf("of %d chunks %d are left", len(alone), n)
	}
	g.check()
	g.clean()
	if r := g.mustCollect(); r.Compacted > 0 {
		t.Errorf("the next purge finds more: %+v", r)
	}
	g.check()
}
