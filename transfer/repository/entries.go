package repository

import (
	"context"

	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// WrongEntries returns the packs that the segment with that index in Refs describes wrongly. Releases up to 0.10.0 could
// merge a corrupt cached file into a new segment, which then matches its digest.
func (v *View) WrongEntries(segment int) (wrong []index.Pack, err error) {
	err = v.SegmentPacks(segment, func(p index.Pack, dir *pack.Directory) error {
		if !p.Matches(dir) {
			wrong = append(wrong, p)
		}
		return nil
	})
	return wrong, err
}

// RebuildEntry reads what the index should say about a pack from the pack itself. It ignores p.Size, and returns
// ErrDamaged, ErrMissing or a store error.
func (r *Repository) RebuildEntry(ctx context.Context, p index.Pack) (index.Listed, error) {
	key := r.Keys.Pack(p.Kind, p.Epoch, p.ID)
	r.requests.Add(1)
	info, err := r.Store.Stat(ctx, key)
	if err != nil {
		return index.Listed{}, readError(key, err)
	}
	p.Size = info.Size
	dir, err := r.ReadDirectory(ctx, p)
	return index.Listed{Pack: p, Directory: dir}, err
}
