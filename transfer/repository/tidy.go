package repository

import (
	"cmp"
	"context"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/index"
)

const (
	tidyAt   = 4   // so many small segments are worth making one
	tidyMost = 200 // so many are made one at once: the log takes 256 changes in a command, and the next Writer goes on
)

// Tidy is what the log is told of a Writer's work.
type Tidy struct {
	Own    []SegmentRef    // the Writer's segments
	Add    []SegmentRef    // the same, with small live ones merged into them
	Remove []digest.Digest // the live ones that Add supersedes: if one is not live any more, somebody else has merged it, and Own is what to add
}

// Tidy keeps the live segments few: every publish and every copy adds one, and each costs every lookup a
// read. Of the live segments of a view, those that are not much larger than
// the Writer's own are merged with them (so that each byte is merged a logarithmic number of times).
// Replaced objects stay on the store until the collector comes. Call it after Finish.
func (w *Writer) Tidy(ctx context.Context, live *View, own []SegmentRef) (Tidy, error) {
	picked := pick(own, live.refs)
	if len(picked)+len(own) < tidyAt {
		return Tidy{Own: own, Add: own}, nil
	}
	if err := w.indexing.Acquire(ctx, 1); err != nil {
		return Tidy{}, err
	}
	defer w.indexing.Release(1)
	w.mu.Lock()
	var all []*index.Segment
	for _, s := range w.uploaded {
		all = append(all, s.open)
	}
	w.mu.Unlock()
	out := Tidy{Own: own}
	for _, i := range picked {
		all = append(all, live.segments[i])
		out.Remove = append(out.Remove, live.refs[i].ID)
	}
	iw := index.NewWriter(w.dir, 0)
	defer iw.Abort()
	if err := index.Merge(iw, nil, all...); err != nil {
		return Tidy{}, err
	}
	files, err := iw.Finish()
	if err != nil {
		return Tidy{}, err
	}
	out.Add, err = w.uploadFiles(ctx, files)
	return out, err
}

// pick returns which live segments to merge with own: from the smallest on, while each is at most twice
// what has been gathered.
func pick(own, live []SegmentRef) []int {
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
		if live[i].Size > 2*sum || live[i].Size >= index.DefaultSegment/2 || len(picked) == tidyMost {
			break
		}
		picked = append(picked, i)
		sum += live[i].Size
	}
	return picked
}
