package scrub

import (
	"context"
	"errors"

	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

var errIncomplete = errors.New("the index lacks a chunk of the disk")

// Relies calls each for every chunk and tree node of a disk, with the pack that the view reads it from. Chunks may
// repeat. all is false if a chunk is not in the index or part of a tree is unreadable. err is a store error, or the
// first error that each returns.
func Relies(ctx context.Context, v *repository.View, d collect.Disk, each func(chunk.ID, index.Pack) error) (all bool, err error) {
	all = true
	lookUp := func(id chunk.ID) (bool, error) {
		loc, ok, err := v.Lookup(id)
		if err == nil && ok {
			err = each(id, loc.In())
		}
		all = all && ok
		return ok, err
	}
	fault := func(err error) error {
		if ctx.Err() == nil && repository.Unreadable(err) {
			all = false
			return nil
		}
		return err
	}
	if err = walkDisk(ctx, v, d, lookUp, fault); err != nil {
		err = fault(err)
	}
	return all, err
}

// Whole reports whether a disk is complete: its trees are readable and the view indexes all its chunks. If it is not,
// the string gives the reason. The error is a store error.
func Whole(ctx context.Context, v *repository.View, d collect.Disk) (bool, string, error) {
	lookUp := func(id chunk.ID) (bool, error) {
		ok, err := v.Has(id)
		if err == nil && !ok {
			err = errIncomplete
		}
		return ok, err
	}
	err := walkDisk(ctx, v, d, lookUp, nil)
	switch {
	case err == nil:
		return true, "", nil
	case ctx.Err() == nil && (errors.Is(err, errIncomplete) || repository.Unreadable(err)):
		return false, err.Error(), nil
	}
	return false, "", err
}

// walkDisk calls lookUp for every chunk and tree node of a disk, and skips the subtree of a node for which it returns
// false. fault is the walk's manifest.Visitor.Fault.
func walkDisk(ctx context.Context, g manifest.Getter, d collect.Disk,
	lookUp func(chunk.ID) (bool, error), fault func(error) error) error {
	visit := manifest.Visitor{Enter: lookUp, Fault: fault, Leaf: func(l *manifest.Leaf) error {
		for _, e := range l.Entries {
			if !e.Hole() {
				if _, err := lookUp(e.ID); err != nil {
					return err
				}
			}
		}
		return nil
	}}
	return manifest.ReachDisk(ctx, g, d.Root, d.Table, visit)
}
