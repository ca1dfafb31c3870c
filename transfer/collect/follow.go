package collect

import (
	"context"
	"errors"
	"maps"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// follow adapts the assignment to a later state, and takes over its view. No further pack becomes dead, and the marks stay
// as they are, so it does not matter how writers have merged the segments.
func (r *Run) follow(ctx context.Context, view *repository.View, s State) error {
	before := r.last
	err := r.closeLaterView()
	r.view, r.last = view, s
	if err != nil {
		return err
	}
	if r.assigned == nil {
		return errors.New("the run has failed before")
	}

	// A copy that was read earlier may be in the pack that is now known to be damaged.
	if slices.ContainsFunc(s.Damaged, func(id digest.Digest) bool { return !slices.Contains(before.Damaged, id) }) {
		for _, d := range r.assigned.dead {
			if d.shared {
				r.revive(d)
			}
		}
	}

	s.Deleted = nil // their tombstones outlast this run
	err = r.walk(ctx, s, func(ids []chunk.ID, as role) error { return r.keepForLater(ctx, ids, as) })
	if err != nil {
		return err
	}
	return r.followSegments(before.Segments)
}

// revive keeps a dead pack because of a later state.
func (r *Run) revive(d *dead) {
	r.report.More = r.report.More || r.Purge && !d.kept
	d.kept = true
}

// closeLaterView closes r.view unless the marks refer to it.
func (r *Run) closeLaterView() error {
	if r.view == r.marks.view {
		return nil
	}
	return r.view.Close()
}

// keepForLater keeps the dead packs that have chunks of a later state, unless it can read those from packs that stay (D2).
func (r *Run) keepForLater(ctx context.Context, ids []chunk.ID, as role) error {
	if as == whole {
		missing, err := r.view.Missing(ids)
		if err != nil {
			return err
		}
		if len(missing) > 0 {
			return stop(ErrUnreadable, "referenced chunks are missing from the index, such as %s", missing[0].Short())
		}
	}

	a := r.assigned
	needs := map[*dead][]chunk.Ref{}
	for _, id := range ids {
		if !a.deadIDs.MayHave(id) {
			continue
		}
		if err := a.eachDead(r.marks, id, func(d *dead) { needs[d] = append(needs[d], chunk.Ref{ID: id}) }); err != nil {
			return err
		}
	}

	notMoved := func(id chunk.ID) (bool, error) {
		own, err := r.Writer.HasOwn(id)
		return !own, err
	}
	for d, refs := range needs {
		d.shared = true
		if !d.kept {
			ok, err := r.replaced(ctx, d.Pack, &pack.Directory{Frames: []pack.Frame{{Chunks: refs}}}, notMoved)
			if err != nil {
				return err
			}
			if !ok {
				r.revive(d)
			}
		}
		r.lent = r.lent || d.kept && as.foreign()
	}
	return nil
}

// followSegments updates the segments to rewrite. A writer that merges segments lists their dead packs in its own.
func (r *Run) followSegments(before []repository.SegmentRef) error {
	a := r.assigned
	known, live := setOf(before), setOf(r.last.Segments)
	maps.DeleteFunc(a.rewrite, func(ref repository.SegmentRef, _ *source) bool { return !live[ref] })
	for segment, ref := range r.last.Segments {
		if known[ref] || len(a.dead) == 0 {
			continue
		}
		err := r.view.SegmentPacks(segment, func(p index.Pack, _ *pack.Directory) error {
			a.revisit(p, ref)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func setOf(refs []repository.SegmentRef) map[repository.SegmentRef]bool {
	set := make(map[repository.SegmentRef]bool, len(refs))
	for _, ref := range refs {
		set[ref] = true
	}
	return set
}
