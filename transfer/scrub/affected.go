package scrub

import (
	"context"

	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Relies calls each for every chunk and tree node of a disk, with the pack that the view reads it from. Chunks may
// repeat. all is false if a chunk is not in the index or part of a tree is unreadable. err is a store error, or the
// first error that each returns.
func Relies(ctx context.Context, v *repository.View, d collect.Disk, each func(chunk.ID, index.Pack) error) (all bool, err error) {
	walk := repository.Walk{Holder: v}
	walk.Lacks = func(chunk.ID, pack.Kind) error { return nil }
	walk.Found = func(id chunk.ID, _ index.Location) error {
		newest, _, err := v.Lookup(id) // the walk may have found an older copy
		if err != nil {
			return err
		}
		return each(id, newest.In())
	}
	gaps, err := walk.Run(ctx, d.Root, d.Table)
	return gaps.Whole(), err
}

// Whole reports whether a disk is complete: its trees are readable and the view indexes all its chunks. If it is not,
// the string gives the reason. The error is a store error.
func Whole(ctx context.Context, v *repository.View, d collect.Disk) (bool, string, error) {
	gaps, err := repository.Walk{Holder: v}.Run(ctx, d.Root, d.Table)
	if err != nil {
		return false, "", err
	}
	if !gaps.Whole() {
		return false, gaps.First.Error(), nil
	}
	return true, "", nil
}
