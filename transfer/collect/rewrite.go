package collect

import (
	"context"
	"maps"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

// source is a live segment that the run replaces, because it lists dead packs.
type source struct {
	dead   []*dead
	copied bool // the run's segments list those of its packs that were to stay at the time
}

// written is what earlier calls of Condemn have stored.
type written struct {
	segments []repository.SegmentRef
	packs    map[repository.Object]bool // that those segments list
	list     digest.Digest
}

// rewrite sets out.Add and out.Remove, and returns the segments that they supersede. own are the Writer's segments. A pack
// that stays never becomes dead again, so the segments of an earlier call remain valid, and it only adds to them.
func (r *Run) rewrite(ctx context.Context, own []repository.SegmentRef, out *Condemned) (superseded []repository.Object, _ error) {
	w := &r.written
	revived := func(d *dead) bool { return d.kept && !w.packs[object(d.Pack)] }
	var pending []int
	for i, ref := range r.last.Segments {
		s := r.assigned.rewrite[ref]
		if s == nil {
			continue
		}
		out.Remove = append(out.Remove, ref.ID)
		superseded = append(superseded, segment(ref))
		if !s.copied || slices.ContainsFunc(s.dead, revived) {
			pending = append(pending, i)
		}
	}

	if len(pending) > 0 || len(own) > 0 && w.packs == nil {
		r.progress(Indexing, 0, 0)
		packs := map[repository.Object]bool{}
		add, _, err := r.Writer.Rewrite(ctx, r.view, pending, func(p index.Pack) bool {
			if !r.keeps(p) || w.packs[object(p)] {
				return false
			}
			packs[object(p)] = true
			return true
		})
		if err != nil {
			return nil, err
		}
		maps.Copy(packs, w.packs)
		w.packs = packs
		w.segments = append(add, w.segments...)
		for _, i := range pending {
			r.assigned.rewrite[r.last.Segments[i]].copied = true
		}
	}

	out.Add = slices.Clone(w.segments)
	for _, ref := range own { // the new segments include their packs
		if !slices.ContainsFunc(out.Add, func(a repository.SegmentRef) bool { return a.ID == ref.ID }) {
			superseded = append(superseded, segment(ref))
		}
	}
	return superseded, nil
}
