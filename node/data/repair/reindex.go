package repair

import (
	"context"
	"errors"
	"slices"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/node/data/stores"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// MergeBatch is how many unknown segments Reindex merges into one.
const MergeBatch = 64

// Reindexed counts the packs by which the store differed from the index.
type Reindexed struct {
	Gone  int // indexed, but missing from the store or of the wrong size
	Found int // intact, but listed only by segments that the cluster state did not know
}

// Reindex makes the index agree with an inventory of the store. It adds the packs that the cluster state does not know,
// and removes the missing ones that no disk needs. Those that a disk needs remain in Damage.Packs. It writes no packs.
func (r *Repairer) Reindex(ctx context.Context, stock *scrub.Stock) (counts Reindexed, err error) {
	if err := r.findMissing(ctx, stock); err != nil {
		return counts, err
	}
	counts.Gone = len(r.damage.Packs)
	if err := r.rewrite(ctx, nil); err != nil {
		return counts, err
	}
	if counts.Found, err = r.indexUnknown(ctx, stock); err != nil {
		return counts, err
	}
	return counts, r.indexPacks(ctx)
}

// TrustIndex lets writers rely on the index again. Call it after Reindex, once the remaining damage has been reported.
func (r *Repairer) TrustIndex(ctx context.Context) error {
	return r.changeIndex(ctx, &command.RepositoryCompact{Sure: true})
}

// findMissing records the indexed packs that are missing from the store, and the segments that exist only in this node's
// cache.
func (r *Repairer) findMissing(ctx context.Context, stock *scrub.Stock) error {
	repo := r.o.Repository
	good, _ := r.splitSegments(ctx, r.row())
	v, err := repo.Open(ctx, good)
	if err != nil {
		return err
	}
	defer v.Close()

	for _, ref := range good {
		there, err := stock.HasSegment(ctx, ref)
		if err != nil {
			return err
		}
		if !there {
			r.damage.Segments[repo.Keys.Segment(ref.Epoch, ref.ID)] = true
		}
	}

	return v.Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		there, err := stock.Has(ctx, p)
		if err != nil || there {
			return err
		}

		r.damage.Packs[p] = scrub.Lost
		info, err := repo.Store.Stat(ctx, repo.Keys.Pack(p.Kind, p.Epoch, p.ID))
		if errors.Is(err, blobstore.ErrNotFound) {
			return nil
		}
		if err == nil && info.Size != p.Size {
			r.damage.Packs[p] = scrub.Damaged // only the index may know what is left of it
		}
		return err
	})
}

// indexUnknown indexes the packs that only unknown segments list, and returns their number. It verifies each first,
// because the store may still contain damaged packs that a repair has replaced. Progress is kept if it is interrupted.
func (r *Repairer) indexUnknown(ctx context.Context, stock *scrub.Stock) (found int, err error) {
	w, err := r.newWriter(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer w.Close()
	for some := range slices.Chunk(stock.Unknown, MergeBatch) {
		add, n, err := r.mergeUnknown(ctx, w, stock, some)
		if err == nil && len(add) > 0 {
			err = r.changeIndex(ctx, &command.RepositoryCompact{Add: stores.Segments(add)})
		}
		if err != nil {
			return found, err
		}
		found += n
	}
	return found, nil
}

// mergeUnknown writes segments for the intact, unindexed packs of some unknown segments. It also returns the number of
// packs.
func (r *Repairer) mergeUnknown(
	ctx context.Context, w *repository.Writer, stock *scrub.Stock, some []repository.SegmentRef,
) (_ []repository.SegmentRef, n int, err error) {
	v, err := r.o.Repository.Open(ctx, some)
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, v.Close()) }()
	sound := map[index.Pack]bool{}
	if err := v.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		if !p.Matches(dir) {
			return nil // indexPacks reads its directory if a disk needs it
		}
		is, err := stock.New(p)
		if err != nil || !is {
			return err
		}
		bad, err := scrub.Pack(ctx, r.o.Repository, p)
		if err == nil && bad == nil {
			sound[p] = true
		}
		return err
	}); err != nil {
		return nil, 0, err
	}
	all := make([]int, len(some))
	for i := range all {
		all[i] = i
	}
	add, _, err := w.Rewrite(ctx, v, all, func(p index.Pack) bool { return sound[p] })
	return add, len(sound), err
}
