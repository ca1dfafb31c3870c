package collect

import (
	"context"
	"errors"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// A store may delete a pack that it does not read, for example after its KMS key was disabled. Such garbage would stay
// for good, so a sweep takes its directory from the segment that has listed it.

// sweepUnreadable handles the unreadable packs that a segment describes, and removes them from w.packs.
func (w *sweeper) sweepUnreadable(ctx context.Context, needed func(chunk.ID) (bool, error)) error {
	handled := map[repository.Object]bool{}
	err := w.eachUnreadable(ctx, func(p index.Pack, dir *pack.Directory) error {
		if handled[object(p)] {
			return nil
		}
		handled[object(p)] = true
		stays, err := w.mustStay(ctx, p, dir, needed)
		if err != nil {
			return err
		}
		if stays {
			w.reportSpared(p)
			return nil
		}
		return w.deleter.delete(ctx, []string{w.relative(object(p))})
	})
	w.packs = slices.DeleteFunc(w.packs, func(o orphan) bool { return handled[o.Object] })
	return err
}

// eachUnreadable calls fn for each index entry of an unreadable pack that matches the pack's id.
func (w *sweeper) eachUnreadable(ctx context.Context, fn func(index.Pack, *pack.Directory) error) error {
	if len(w.unreadable) == 0 {
		return nil
	}
	visit := func(_ int, p index.Pack, dir *pack.Directory) error {
		if !w.unreadable[object(p)] || !p.Matches(dir) {
			return nil
		}
		return fn(p, dir)
	}
	if !w.restore { // the packs of Run.Evict are still in the index
		return w.view.Packs(visit)
	}
	for _, segment := range w.segments {
		view, err := w.openSegment(ctx, segment)
		if err != nil { // its packs then stay, and their own reads tell whether the store is down
			continue
		}
		if err := errors.Join(view.Packs(visit), view.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (w *sweeper) openSegment(ctx context.Context, o repository.Object) (*repository.View, error) {
	info, err := w.Repository.Store.Stat(ctx, w.Repository.Keys.Of(o))
	if err != nil {
		return nil, err
	}
	return w.Repository.Open(ctx, []repository.SegmentRef{{Epoch: o.Epoch, ID: o.ID, Size: info.Size}})
}
