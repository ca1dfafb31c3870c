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

// rewrite removes the unreadable live segments. It replaces those that list a pack in drop, exist only in the cache,
// or have wrong entries.
func (r *Repairer) rewrite(ctx context.Context, drop map[index.Pack]bool) error {
	clean := map[repository.SegmentRef]bool{} // segments that list no pack in drop

	for { // each command can change only a limited number of segments
		if changed, err := r.rewriteSome(ctx, drop, clean); !changed || err != nil {
			return err
		}
	}
}

func (r *Repairer) rewriteSome(ctx context.Context, drop map[index.Pack]bool, clean map[repository.SegmentRef]bool) (bool, error) {
	const limit = command.MaxSegmentChange / 2
	good, unreadable := r.splitSegments(ctx, r.row())
	view, err := r.o.Repository.Open(ctx, good)
	if err != nil {
		return false, err
	}
	defer view.Close()

	var which []int
	for i := 0; i < len(good) && len(which) < limit; i++ {
		ref := good[i]
		listsDropped := false
		if len(drop) > 0 && !clean[ref] {
			if err := view.SegmentPacks(i, func(p index.Pack, _ *pack.Directory) error {
				listsDropped = listsDropped || drop[p]
				return nil
			}); err != nil {
				return false, err
			}
			clean[ref] = !listsDropped
		}
		if key := r.o.Repository.Keys.Segment(ref.Epoch, ref.ID); listsDropped || r.damage.Segments[key] {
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
	if err := r.rebuildEntries(ctx, w, view, which); err != nil {
		return false, err
	}
	add, remove, err := w.Rewrite(ctx, view, which, func(p index.Pack) bool { return !drop[p] })
	if err != nil {
		return false, err
	}
	remove = append(remove, unreadable[:min(len(unreadable), limit)]...)
	return true, r.changeIndex(ctx, &command.RepositoryCompact{Add: stores.Segments(add), Remove: remove})
}

// rebuildEntries gives w the right entries for the packs that some segments describe wrongly. Rewrite prefers those. If a
// pack's own directory is unreadable, its entry stays until the pack is replaced, because most of it still locates chunks.
func (r *Repairer) rebuildEntries(ctx context.Context, w *repository.Writer, view *repository.View, segments []int) error {
	for _, i := range segments {
		wrong, err := view.WrongEntries(i)
		if err != nil {
			return err
		}
		for _, p := range wrong {
			right, err := view.RebuildEntry(ctx, p)
			if view.ObjectFault(ctx, err) {
				continue
			}
			if err != nil {
				return err
			}
			if right.Pack != p {
				delete(r.damage.Packs, p) // it was the entry that had the wrong size
			}
			if err := w.AdoptPack(right.Pack, right.Directory); err != nil {
				return err
			}
		}
	}
	_, err := w.Segment(ctx)
	return err
}

// splitSegments returns the live segments that can be opened, and the ids of the missing or damaged ones.
func (r *Repairer) splitSegments(ctx context.Context, row *gallery.Repository) (good []repository.SegmentRef, unreadable []digest.Digest) {
	all := stores.Refs(row.Segments)
	if v, err := r.o.Repository.Open(ctx, all); err == nil && v.Close() == nil {
		return all, nil
	}
	for _, ref := range all {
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
