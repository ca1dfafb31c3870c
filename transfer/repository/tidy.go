package repository

import (
	"cmp"
	"context"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/index"
)

const (
	tidyAt          = 4   // minimum number of small segments worth merging
	maxTidySegments = 200 // a Raft command takes at most 256 changes; the next Writer merges the rest
)

// Tidy is the change to the live segments that commits a Writer's work.
type Tidy struct {
	Own    []SegmentRef    // the Writer's own segments
	Add    []SegmentRef    // Own, merged with small live segments if that was worthwhile
	Remove []digest.Digest // live segments that Add replaces; if another writer has already merged one, commit Own instead
}

// Tidy limits the number of live segments. Every publish and replication adds one, and each adds a read to every
// lookup. Tidy merges the Writer's segments with the live ones that are not much larger, so each byte is merged a
// logarithmic number of times. Replaced segments stay in the store until garbage collection. Call it after Finish.
func (w *Writer) Tidy(ctx context.Context, live *View, own []SegmentRef) (Tidy, error) {
	picked := pickToMerge(own, live.refs)
	if len(picked)+len(own) < tidyAt {
		return Tidy{Own: own, Add: own}, nil
	}

	add, remove, err := w.rewrite(ctx, live, picked, index.DefaultSegment, nil)
	if err != nil {
		return Tidy{}, err
	}
	return Tidy{Own: own, Add: add, Remove: remove}, nil
}

// pickToMerge returns the indexes of the live segments to merge with own. It starts with the smallest, and continues
// while the next is at most twice the total so far.
func pickToMerge(own, live []SegmentRef) []int {
	var sum int64
	for _, s := range own {
		sum += s.Size
	}
	order := make([]int, len(live))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(live[a].Size, live[b].Size), live[a].ID.Compare(live[b].ID))
	})
	var picked []int
	for _, i := range order {
		if live[i].Size > 2*sum || live[i].Size >= index.DefaultSegment/2 || len(picked) == maxTidySegments {
			break
		}
		picked = append(picked, i)
		sum += live[i].Size
	}
	return picked
}
