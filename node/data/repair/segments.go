package repair

import (
	"context"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/data/stores"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// rewrite removes the unreadable live segments. It replaces those that list a pack in drop, or exist only in the cache.
func (r *Repairer) rewrite(ctx context.Context, drop map[index.Pack]bool) error {
	for { // each command can change only a limited number of segments
		if changed, err := r.rewriteSome(ctx, drop); !changed || err != nil {
			return err
		}
	}
}

func (r *Repairer) rewriteSome(ctx context.Context, drop map[index.Pack]bool) (changed bool, err error) {
	const limit = command.MaxSegmentChange / 2
	good, unreadable := r.splitSegments(ctx, r.row())
	view, err := r.o.Repository.Open(ctx, good)
	if err != nil {
		return false, err
	}
	defer view.Close()

	listsDropped := map[int]bool{}
	if err := view.Packs(func(i int, p index.Pack, _ *pack.Directory) error {
		listsDropped[i] = listsDropped[i] || drop[p]
		return nil
	}); err != nil {
		return false, err
	}

	var which []int
	for i, ref := range good {
		key := r.o.Repository.Keys.Segment(ref.Epoch, ref.ID)
		if (listsDropped[i] || r.damage.Segments[key]) && len(which) < limit {
			which = append(which, i)
			delete(r.damage.Segments, key)
		}
	}
	if len(which)+len(unreadable) == 0 {
		return false, nil
	}

	w, err := r.newWriter(ctx, nil)
	if err != nil {
		return false, err
	}
	defer w.Close()
	add, remove, err := w.Rewrite(ctx, view, which, func(p index.Pack) bool { return !drop[p] })
	if err != nil {
		return false, err
	}
	remove = append(remove, unreadable[:min(len(unreadable), limit)]...)
	return true, r.changeIndex(ctx, &command.RepositoryCompact{Add: stores.Segments(add), Remove: remove})
}

// splitSegments returns the live segments that can be opened, and the ids of the missing or damaged ones.
func (r *Repairer) splitSegments(ctx context.Context, row *gallery.Repository) (good []repository.SegmentRef, unreadable []digest.Digest) {
	for _, ref := range stores.Refs(row.Segments) {
		v, err := r.o.Repository.Open(ctx, []repository.SegmentRef{ref})
		if err == nil {
			err = v.Close()
		}
		if r.o.Repository.ObjectFault(ctx, err) {
			unreadable = append(unreadable, ref.ID)
		} else {
			good = append(good, ref) // a store error will recur when they are opened together
		}
	}
	return good, unreadable
}

// changeIndex commits a change to the list of live segments. It fills in the repository and its lease.
func (r *Repairer) changeIndex(ctx context.Context, c *command.RepositoryCompact) error {
	c.Repository = r.o.Key
	c.Claim = r.o.Claim
	c.Epoch = r.row().Epoch
	_, err := r.o.Reports.Report(ctx, c)
	return err
}
