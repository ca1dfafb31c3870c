package repository

import (
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// A chunk of a bad pack is found in another pack that has it, even in a batch lookup with chunks that only the bad pack
// has.
func TestBadPacks(t *testing.T) {
	r := newRig(t)
	frames := r.frames(t, 6, 4, 1000)
	write := func(epoch uint64, frames []testFrame) []SegmentRef {
		w := r.writer(t, epoch, nil)
		for _, m := range frames {
			m.add(t, w, pack.Data)
		}
		refs, err := w.Segment(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return refs
	}
	older, newer := write(1, frames[:3]), write(2, frames)
	v := open(t, r.repo, append(newer, older...))
	bad := func(p index.Pack) bool { return p.Epoch == 2 }
	without, avoiding := v.Without(bad), v.Avoiding(bad)
	assertContains(t, avoiding, frames)
	assertContains(t, without, frames[:3])

	var ids []chunk.ID
	want := map[chunk.ID]uint64{} // the epoch of the pack to read
	for i, m := range frames {
		for _, ref := range m.refs {
			ids = append(ids, ref.ID)
			want[ref.ID] = uint64(1 + i/3)
		}
	}
	r.r.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	found := map[chunk.ID]bool{}
	if err := avoiding.LookupAll(ids, func(i int, loc index.Location) error {
		if found[ids[i]] = true; loc.Epoch != want[ids[i]] {
			t.Errorf("found in the pack of epoch %d, want %d", loc.Epoch, want[ids[i]])
		}
		return nil
	}); err != nil || len(found) != len(want) {
		t.Errorf("%d of %d found, %v", len(found), len(want), err)
	}
	missing, err := without.Missing(ids)
	if err != nil {
		t.Fatal(err)
	}
	gone := map[chunk.ID]bool{}
	for _, id := range missing {
		gone[id] = true
	}
	for id, epoch := range want {
		places := map[uint64]bool{}
		if err := v.Places(id, func(p index.Pack) { places[p.Epoch] = true }); err != nil || !places[2] || places[1] != (epoch == 1) {
			t.Errorf("a chunk of epoch %d is in packs of epochs %v, %v", epoch, places, err)
		}
		if gone[id] != (epoch == 2) {
			t.Errorf("without the bad pack a chunk of epoch %d is missing: %t", epoch, gone[id])
		}
	}
}

// The cluster state names bad packs by id, which a pack shares with the one that was written to replace it.
func TestRewrittenPackIsPreferred(t *testing.T) {
	r := newRig(t)
	frame := r.frames(t, 1, 4, 1000)[0]
	var segments []SegmentRef
	for _, epoch := range []uint64{1, 2, 4, 3} {
		w := r.writer(t, epoch, nil)
		frame.add(t, w, pack.Data)
		refs, err := w.Segment(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		segments = append(segments, refs...)
	}
	v := open(t, r.repo, segments).Avoiding(func(index.Pack) bool { return true })
	if loc, ok, err := v.Lookup(frame.refs[0].ID); !ok || err != nil || loc.Epoch != 4 {
		t.Errorf("found %t in epoch %d: %v", ok, loc.Epoch, err)
	}
}
