package repository

import (
	"slices"
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

func TestPositionsFollowTheOrderOfPacks(t *testing.T) {
	g := newRig(t)
	frames := g.frames(t, 30, 5, 100)
	var refs []SegmentRef
	for epoch, part := range [][]testFrame{frames[:20], frames[10:]} {
		w := g.writer(t, uint64(epoch+1), nil)
		for _, m := range part {
			m.add(t, w, pack.Data)
		}
		own, err := w.Segment(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		refs = append(own, refs...)
	}
	v := open(t, g.repo, refs)

	want := map[chunk.ID][]index.Position{}
	var ids []chunk.ID
	for segment := range refs {
		n := 0
		err := v.SegmentPacks(segment, func(_ index.Pack, dir *pack.Directory) error {
			for _, f := range dir.Frames {
				for _, ref := range f.Chunks {
					want[ref.ID] = append(want[ref.ID], index.Position{Segment: segment, Chunk: n})
					ids = append(ids, ref.ID)
					n++
				}
			}
			return nil
		})
		if count, countErr := v.SegmentChunks(segment); err != nil || countErr != nil || count != n {
			t.Fatalf("segment %d has %d chunks (%v), and its packs have %d (%v)", segment, count, countErr, n, err)
		}
	}
	for id, positions := range want {
		var got []index.Position
		err := v.Positions(id, func(at index.Position, _ index.Pack) { got = append(got, at) })
		if err != nil || !slices.Equal(got, positions) {
			t.Fatalf("Positions(%s) = %v, %v, want %v", id.Short(), got, err, positions)
		}
	}

	found := 0
	newer := func(p index.Pack) bool { return p.Epoch == 2 }
	err := v.Avoiding(newer).LocateAll(ids, func(i int, _ index.Location, at index.Position) error {
		found++
		if all := want[ids[i]]; at != all[len(all)-1] {
			t.Errorf("chunk %s is at %v, want the last of %v", ids[i].Short(), at, all)
		}
		return nil
	})
	if err != nil || found != len(ids) {
		t.Fatalf("LocateAll found %d of %d: %v", found, len(ids), err)
	}
}
