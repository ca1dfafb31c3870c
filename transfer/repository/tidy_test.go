package repository

import (
	"slices"
	"testing"

	"loggia/internal/digest"
	"loggia/transfer/index"
)

func refs(sizes ...int64) []SegmentRef {
	var out []SegmentRef
	for i, n := range sizes {
		out = append(out, SegmentRef{Epoch: uint64(i + 1), ID: digest.Of([]byte{byte(i)}), Size: n})
	}
	return out
}

func TestPickSelectsSimilarSizes(t *testing.T) {
	for _, tc := range []struct {
		name string
		own  []SegmentRef
		live []SegmentRef
		want int
	}{
		{"nothing live", refs(10), nil, 0},
		{"equals", refs(10), refs(10, 10, 10), 3},
		{"much larger ones stay", refs(10), refs(10, 1000), 1},
		{"a growing row", refs(10), refs(20, 50, 120, 5000), 3},
		{"medium ones are not picked", refs(8 << 20), refs(9<<20, 10<<20), 0},
	} {
		if got := pickToMerge(tc.own, tc.live); len(got) != tc.want {
			t.Errorf("%s: picked %v of %v, want %d", tc.name, got, tc.live, tc.want)
		}
	}
}

// An index that was never merged shrinks with each publish, within the size limit of a Raft command.
func TestPickShrinksUnmergedIndex(t *testing.T) {
	var live []SegmentRef
	for i := range 1024 {
		live = append(live, SegmentRef{ID: digest.Of([]byte{byte(i), byte(i >> 8)}), Size: 100})
	}
	for round := 0; len(live) > 10; round++ {
		own := SegmentRef{ID: digest.Of([]byte{byte(round), 9, 9}), Size: 100}
		picked := pickToMerge([]SegmentRef{own}, live)
		if len(picked) > maxTidySegments || round > 10 {
			t.Fatalf("round %d merges %d of %d", round, len(picked), len(live))
		}
		kept := []SegmentRef{own}
		for i, s := range live {
			if slices.Contains(picked, i) {
				kept[0].Size += s.Size
			} else {
				kept = append(kept, s)
			}
		}
		live = kept
	}
}

// The point of merging is that segments stay few however many publishes there are.
func TestPickKeepsSegmentsFew(t *testing.T) {
	var live []SegmentRef
	var merged int64
	for i := range 5000 {
		own := SegmentRef{ID: digest.Of([]byte{byte(i), byte(i >> 8)}), Size: 100}
		picked := pickToMerge([]SegmentRef{own}, live)
		if len(picked)+1 < tidyAt {
			live = append(live, own)
			continue
		}
		gone := map[int]bool{}
		for _, k := range picked {
			gone[k] = true
			own.Size += live[k].Size
		}
		merged += own.Size
		var kept []SegmentRef
		for k, s := range live {
			if !gone[k] {
				kept = append(kept, s)
			}
		}
		live = append(kept, own)
	}
	if len(live) > 40 || merged > 5000*100*20 {
		t.Fatalf("%d live segments after 5000 publishes, each byte merged %d times", len(live), merged/(5000*100))
	}
}

// commit returns the live segments after a Writer with own has committed, and the bytes that it has merged.
func commit(t *testing.T, own, live []SegmentRef) (after []SegmentRef, merged int64) {
	picked, worthwhile := planMerge(own, live, true)
	if !worthwhile {
		return slices.Concat(live, own), 0
	}
	if len(picked) > maxTidySegments {
		t.Fatalf("%d segments do not fit into a command", len(picked))
	}
	merged = totalSize(own)
	for i, s := range live {
		if slices.Contains(picked, i) {
			merged += s.Size
		} else {
			after = append(after, s)
		}
	}
	for left := merged; left > 0; left -= index.MaxSegment {
		after = append(after, SegmentRef{Size: min(left, index.MaxSegment)})
	}
	return after, merged
}

func TestMergesFillSegments(t *testing.T) {
	for _, size := range []int64{3 << 20, 9 << 20, 16 << 20} {
		var live []SegmentRef
		var total, merged int64
		for total < 8<<30 { // the index of 4.5 TB
			after, n := commit(t, refs(size), live)
			live, merged, total = after, merged+n, total+size
		}
		if len(live) > manySegments+8 || merged > 4*total {
			t.Errorf("publishes of %d bytes leave %d segments, and merge each byte %d times", size, len(live), merged/total)
		}
	}
}

func TestSmallPublishLeavesMediumSegments(t *testing.T) {
	if _, merged := commit(t, refs(4<<20), refs(4<<20, 4<<20, 4<<20, 9<<20, 9<<20, 9<<20, 9<<20)); merged != 16<<20 {
		t.Errorf("it merges %d bytes", merged)
	}
}
