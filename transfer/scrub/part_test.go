package scrub_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"loggia/internal/digest"
	"loggia/transfer/collect"
	"loggia/transfer/scrub"
	"loggia/transfer/serve/servetest"
)

// part scrubs one part of the repository.
func (g *harness) part(p *scrub.Part) (found []scrub.Finding, last scrub.Progress, err error) {
	g.t.Helper()
	s := collect.State{Index: g.Epoch, Segments: g.Live}
	for _, d := range g.disks {
		s.Whole = append(s.Whole, collect.Disk{Name: d.Root.Short(), Root: d.Root, Table: d.Table})
	}
	err = scrub.Run(context.Background(), scrub.Options{Repository: g.Repo, State: s, TempDir: g.t.TempDir(), Part: p,
		Found:    func(f scrub.Finding) error { found = append(found, f); return nil },
		Progress: func(p scrub.Progress) { last = p }})
	return bad(found), last, err
}

// The parts of a cycle read every pack once, and a damaged pack is found in its own part.
func TestParts(t *testing.T) {
	g := newHarness(t)
	_, all := g.check(false)
	key, b := g.key("p/")
	o, err := g.Repo.Keys.Parse(key)
	g.must(err)
	b[100] ^= 1
	g.must(g.Store.Put(context.Background(), key, b))
	const parts = 5
	var read int64
	for i := range uint64(parts) {
		from, to := scrub.End*i/parts, scrub.End*(i+1)/parts
		var reached []uint64
		found, p, err := g.part(&scrub.Part{From: from, To: to, Reached: func(at uint64) error { reached = append(reached, at); return nil }})
		g.must(err)
		in := from <= scrub.Position(o.ID) && scrub.Position(o.ID) < to
		if (len(found) == 1) != in || p.Packs != all.Packs || !slices.IsSorted(reached) || reached[len(reached)-1] != to {
			t.Errorf("part %d of %d: found %+v (it lies there: %t), progress %+v, reached %v", i, parts, found, in, p, reached)
		}
		read += p.ReadPacks
	}
	if read != all.ReadPacks || read == 0 {
		t.Errorf("%d packs were read, want %d", read, all.ReadPacks)
	}
	reached := func(uint64) error { return nil }
	found, p, err := g.part(&scrub.Part{Again: []digest.Digest{o.ID}, Reached: reached})
	g.must(err)
	if len(found) != 1 || p.ReadPacks != 1 {
		t.Errorf("with only Again set: found %+v, progress %+v", found, p)
	}
}

// An error from Reached ends the scrub.
func TestReachedErrorEndsScrub(t *testing.T) {
	g := newHarness(t)
	enough := errors.New("enough")
	if _, _, err := g.part(&scrub.Part{To: scrub.End, Reached: func(uint64) error { return enough }}); !errors.Is(err, enough) {
		t.Errorf("got %v", err)
	}
}

// The walk of a disk stays in one pack, but a lookup of a single chunk finds the copy in a newer one.
func TestOtherCopiesOfNeededChunksAreRead(t *testing.T) {
	g := &harness{Region: servetest.New(t, servetest.Memory()), t: t}
	m := servetest.NewModel(1, 100)
	g.disks = append(g.disks, g.WriteModel(m, nil))
	g.WriteModel(m[50:60], nil)
	key, b := g.key(fmt.Sprintf("p/%016x/", g.Epoch))
	b[100] ^= 1
	g.must(g.Store.Put(t.Context(), key, b))
	if found, _ := g.check(false); len(bad(found)) != 1 || bad(found)[0].Key != key {
		t.Errorf("found %+v, want %s", found, key)
	}
}
