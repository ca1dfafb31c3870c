package manifest

import (
	"context"
	"errors"
	"io"
)

// TableIterator iterates over a manifest and its frame table together. It is not safe for concurrent use.
type TableIterator struct {
	get   Getter
	root  Root
	leaf  cursor
	table cursor
}

// TableLeaves starts a TableIterator at the first span that has leaves.
func TableLeaves(g Getter, r Root, t Table) *TableIterator {
	s := r.Shape()
	return &TableIterator{
		get:   g,
		root:  r,
		leaf:  cursor{get: g, magic: magicInner, shape: s, top: r.Top, sums: r.sums()},
		table: cursor{get: g, magic: magicTableInner, shape: s, top: t.Top, sums: t.sums()},
	}
}

// NextRefs returns references to the next span's leaves in both trees without reading them, or io.EOF. It returns
// ErrInvalid if only one tree has a leaf for a span.
func (it *TableIterator) NextRefs(ctx context.Context) (leaf, table SpanRef, err error) {
	leaf, err = it.leaf.next(ctx)
	if err != nil && !errors.Is(err, io.EOF) {
		return leaf, table, err
	}
	table, terr := it.table.next(ctx)
	if terr != nil && !errors.Is(terr, io.EOF) {
		return leaf, table, terr
	}
	if (err == nil) != (terr == nil) || err == nil && leaf.Span != table.Span {
		return leaf, table, invalid("table and manifest differ at spans %d and %d", table.Span, leaf.Span)
	}
	return leaf, table, err
}

// Next reads the next span's leaves, or returns io.EOF.
func (it *TableIterator) Next(ctx context.Context) (span int64, leaf *Leaf, table *TableLeaf, err error) {
	lref, tref, err := it.NextRefs(ctx)
	if err != nil {
		return 0, nil, nil, err
	}
	if leaf, err = ReadLeaf(ctx, it.get, it.root, lref); err != nil {
		return 0, nil, nil, err
	}
	table, err = ReadTableLeaf(ctx, it.get, tref, leaf.Numbered())
	return lref.Span, leaf, table, err
}

// WalkTable calls fn with the manifest leaf and the table leaf of every span that has data, in address order.
func WalkTable(ctx context.Context, g Getter, r Root, t Table, fn func(span int64, leaf *Leaf, table *TableLeaf) error) error {
	it := TableLeaves(g, r, t)
	for {
		span, leaf, table, err := it.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := fn(span, leaf, table); err != nil {
			return err
		}
	}
}

// ReadTableLeaf reads the table leaf that ref identifies, with its continuations, and validates it fully. n holds the
// chunks of the span's manifest leaf.
func ReadTableLeaf(ctx context.Context, g Getter, ref SpanRef, n Numbered) (*TableLeaf, error) {
	node, err := fetch(ctx, g, ref.ID)
	if err != nil {
		return nil, err
	}
	t, more, err := decodeTableLeaf(node, n.Refs)
	if err != nil {
		return nil, err
	}
	for _, id := range more {
		part, err := fetch(ctx, g, id)
		if err != nil {
			return nil, err
		}
		if err := decodeTablePart(part, n.Refs, t); err != nil {
			return nil, err
		}
	}
	if t.Sums() != ref.Sums {
		return nil, invalid("table leaf of span %d has %v, its parent says %v", ref.Span, t.Sums(), ref.Sums)
	}
	return t, t.checkCoded(n, node)
}

// checkCoded validates the table leaf and checks that node is its canonical encoding.
func (t *TableLeaf) checkCoded(n Numbered, node []byte) error {
	if err := t.check(n); err != nil {
		return err
	}
	again, _, err := t.encode(n)
	if err == nil && string(again) != string(node) {
		err = invalid("table leaf is not canonically encoded")
	}
	return err
}
