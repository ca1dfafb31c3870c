package manifest

import (
	"context"
	"errors"
	"io"

	"loggia/transfer/chunk"
)

// NodeFunc receives one node. It must not modify the bytes.
type NodeFunc func(id chunk.ID, node []byte) error

// Nodes calls fn for every node of a manifest, which is everything needed to copy it. Parents come before their
// children, and leaves are in address order. A node that occurs twice in the tree is reported twice.
func Nodes(ctx context.Context, g Getter, r Root, fn NodeFunc) error {
	if err := fn(r.ID(), r.Encode()); err != nil {
		return err
	}
	it := Leaves(g, r)
	it.at.seen = fn
	it.at.readAll = true
	for {
		ref, err := it.NextRef(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		_, node, err := readLeaf(ctx, g, r, ref)
		if err != nil {
			return err
		}
		if err := fn(ref.ID, node); err != nil {
			return err
		}
	}
}

// Beginning returns the nodes on the paths to the first leaves of a disk's manifest and frame table, including those
// leaves. Parents come before their children. A tree comparison reads these nodes first.
func Beginning(ctx context.Context, g Getter, root, table chunk.ID) ([]chunk.ID, error) {
	r, err := Open(ctx, g, root)
	if err != nil {
		return nil, err
	}
	t, err := OpenTable(ctx, g, table, r)
	if err != nil {
		return nil, err
	}
	ids := []chunk.ID{root, table}
	note := func(id chunk.ID, _ []byte) error {
		ids = append(ids, id)
		return nil
	}
	it := TableLeaves(g, r, t)
	it.leaf.seen, it.table.seen = note, note
	leaf, tableLeaf, err := it.NextRefs(ctx)
	if errors.Is(err, io.EOF) {
		return ids, nil
	}
	if err != nil {
		return nil, err
	}
	return append(ids, leaf.ID, tableLeaf.ID), nil
}
