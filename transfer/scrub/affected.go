package scrub

import (
	"context"

	"loggia/transfer/collect"
	"loggia/transfer/repository"
)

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
