package collect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// maxDamaged limits the length of Report.Damaged.
const maxDamaged = 64

func (r *Run) reportDamaged(p index.Pack) {
	if !r.broken[p] && len(r.report.Damaged) < maxDamaged {
		r.report.Damaged = append(r.report.Damaged, p)
	}
	r.broken[p] = true
}

// damaged reports whether a pack is known to be corrupt or missing.
func (r *Run) damaged(p index.Pack) bool { return r.broken[p] || slices.Contains(r.last.Damaged, p.ID) }

// needed reports whether a chunk is live, and is not in the packs that this run has written and read back.
func (r *Run) needed(id chunk.ID) (bool, error) {
	if live, err := r.marks.isLive(id); !live || err != nil {
		return false, err
	}
	own, err := r.Writer.HasOwn(id)
	return !own, err
}

// hasGarbage reports whether a pack has a chunk that no disk needs.
func (r *Run) hasGarbage(l listedPack) (bool, error) {
	for at, id := range l.records() {
		if r.marks.live.Has(at) {
			continue
		}
		live, err := r.marks.isLive(id)
		if !live && err == nil {
			live, err = r.Writer.HasOwn(id) // compaction has moved it
		}
		if !live || err != nil {
			return true, err
		}
	}
	return false, nil
}

// replaced reports whether a pack may be deleted: each needed chunk in dir has been read from a pack that stays (D2).
func (r *Run) replaced(ctx context.Context, p index.Pack, dir *pack.Directory, needed func(chunk.ID) (bool, error)) (bool, error) {
	staying := r.view.Without(func(q index.Pack) bool { return q == p || r.damaged(q) || !r.keeps(q) })
	ok, bad, err := staying.Replaces(ctx, dir, needed, r.verified)
	if bad != nil {
		r.reportDamaged(*bad)
	}
	return ok, err
}

// spareDuplicates keeps the dead packs that may have the only intact copy of a live chunk. Two writers that ingest the
// same data concurrently store it twice. It checks the marks once; keepForLater checks what later states add.
func (r *Run) spareDuplicates(ctx context.Context) error {
	if r.duplicatesChecked {
		return nil
	}
	err := r.scan(ctx, Verifying, func(segment int) bool { return r.assigned.listsDead[segment] }, func(l listedPack) error {
		d := r.assigned.dead[object(l.Pack)]
		if d == nil || d.kept || !d.shared {
			return nil
		}
		if ok, err := r.replaced(ctx, l.Pack, l.dir, r.needed); ok || err != nil {
			return err
		}
		d.kept = true
		garbage, err := r.hasGarbage(l)
		if garbage {
			r.reportSpared(l.Pack)
		}
		return err
	})
	r.duplicatesChecked = err == nil
	return err
}

// spareOrphans removes from the garbage the unindexed packs that may have the only intact copy of a live chunk. A repair
// finds the chunk there. A purge copies it, so that the pack can go.
func (r *Run) spareOrphans(ctx context.Context) error {
	var spared []orphan
	copier := r.newCompactor(ctx)
	filter := func(candidates []orphan, salvage bool) (err error) {
		spared = nil
		for i, o := range candidates {
			r.progress(Verifying, i, len(candidates))
			dir, keep, err := r.spares(ctx, o)
			if keep && salvage && dir != nil {
				err = copier.salvage(o.pack(), dir)
			}
			if err != nil {
				return fmt.Errorf("check unindexed packs: %w", err)
			}
			if keep {
				spared = append(spared, o)
			} else {
				r.orphans = append(r.orphans, o)
			}
		}
		return nil
	}

	listed := r.orphans
	salvage := r.Purge && r.Compact
	r.orphans = nil
	err := filter(listed, salvage)
	if err == nil && salvage && len(spared) > 0 {
		if err = copier.finish(); err == nil {
			err = filter(spared, false)
		}
	}

	for _, o := range spared {
		r.report.Garbage--
		r.report.GarbageBytes -= o.size
		r.reportSpared(o.pack())
	}
	return err
}

// spares reports whether an object outside the index must stay. It also returns the directory of a pack, if it is readable.
func (r *Run) spares(ctx context.Context, o orphan) (*pack.Directory, bool, error) {
	if !o.isPack() {
		return nil, false, nil
	}
	dir, keep, err := r.orphanDirectory(ctx, o)
	if dir == nil {
		return nil, keep, err
	}
	ok, err := r.replaced(ctx, o.pack(), dir, r.needed)
	return dir, !ok, err
}

// orphanDirectory reads the directory of a pack outside the index. If that is unreadable, it reports whether the pack must stay.
func (r *Run) orphanDirectory(ctx context.Context, o orphan) (_ *pack.Directory, keep bool, _ error) {
	dir, err := r.Repository.ReadDirectory(ctx, o.pack())
	switch {
	case errors.Is(err, repository.ErrDamaged): // its content is unknown
		return nil, len(r.last.Partial)+len(r.last.Damaged)+len(r.broken) > 0, nil
	case r.Repository.ObjectFault(ctx, err), r.Repository.ObjectDenied(ctx, err): // it may return
		return nil, true, nil
	case err != nil:
		return nil, false, err
	}
	return dir, false, nil
}

func (r *Run) reportSpared(p index.Pack) {
	key := r.Repository.Keys.Pack(p.Kind, p.Epoch, p.ID)
	if len(r.report.Spared) < maxDamaged && !slices.Contains(r.report.Spared, key) {
		r.report.Spared = append(r.report.Spared, key)
	}
}
