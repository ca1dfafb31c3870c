package manifest

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
)

// ranges collects ranges as pairs of start and end, and merges adjacent ones.
type ranges []int64

func (r *ranges) add(off, n int64) error {
	if last := len(*r) - 1; last >= 0 && (*r)[last] == off {
		(*r)[last] += n
	} else {
		*r = append(*r, off, off+n)
	}
	return nil
}

func TestDataRangesEqualTheExtents(t *testing.T) {
	r := rand.New(rand.NewPCG(seeded.Seed(t), 0))
	d, st := randomDisk(r, 300, 0.5), newNodes()
	var full Leaf
	for range d.p.Span / uint64(d.p.Max) {
		full.AddChunk(chunk.Ref{ID: idOf(1), Length: d.p.Max})
	}
	for span := int64(0); span < 299; span += 3 {
		d.leaves[span] = &full
	}
	root := d.build(t, r, st)
	for range 200 {
		off := r.Int64N(d.length)
		n := min(r.Int64N(5<<20), d.length-off)
		var got, want ranges
		err := Extents(t.Context(), st, root, off, n, func(x Extent) error {
			if x.Entry.Hole() {
				return nil
			}
			return want.add(x.Offset, x.Length)
		})
		if err = errors.Join(err, DataRanges(t.Context(), st, root, off, n, got.add)); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%d bytes at %d: got %v, want %v; error: %v", n, off, got, want, err)
		}
	}
	st.reads = 0
	if err := DataRanges(t.Context(), st, root, 0, int64(d.p.Span), new(ranges).add); err != nil || st.reads != 2 {
		t.Errorf("a span without holes took %d reads, want 2 inner nodes; error: %v", st.reads, err)
	}
}

func TestLeafNodesRefusesSpansWithoutALeaf(t *testing.T) {
	r := rand.New(rand.NewPCG(seeded.Seed(t), 0))
	d, st := randomDisk(r, 4, 1), newNodes()
	delete(d.leaves, 1)
	root := d.build(t, r, st)
	for _, span := range []int64{-1, 1, 4, 1<<63 - 1} {
		sent := 0
		err := LeafNodes(t.Context(), st, root, []int64{3, 0, span}, func(chunk.ID, []byte) error { sent++; return nil })
		if !errors.Is(err, ErrNoLeaf) || sent != 2 {
			t.Errorf("span %d: %d leaves and %v", span, sent, err)
		}
	}
}
