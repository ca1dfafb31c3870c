package manifest

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// ErrNoLeaf is returned for a span that is a hole or lies outside the disk.
var ErrNoLeaf = errors.New("the span has no leaf")

// Outline is like Nodes, but omits the leaves. The outline says which spans have data, and how many bytes and chunks. It
// takes about 40 bytes for each of those spans.
func Outline(ctx context.Context, g Getter, r Root, fn NodeFunc) error {
	if err := fn(r.ID(), r.Encode()); err != nil {
		return err
	}
	it := Leaves(g, r)
	it.at.seen = fn
	return it.eachRef(ctx, func(SpanRef) error { return nil })
}

// Refs calls fn for the reference to every leaf, in address order. It reads no leaves.
func Refs(ctx context.Context, g Getter, r Root, fn func(SpanRef) error) error {
	return Leaves(g, r).eachRef(ctx, fn)
}

func (it *Iterator) eachRef(ctx context.Context, fn func(SpanRef) error) error {
	for {
		ref, err := it.NextRef(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := fn(ref); err != nil {
			return err
		}
	}
}

// LeafNodes calls fn for the leaf of each span, in the given order. It reads only the paths to those leaves.
func LeafNodes(ctx context.Context, g Getter, r Root, spans []int64, fn NodeFunc) error {
	it := Leaves(g, r)
	for _, span := range spans {
		it.SeekSpan(span)
		ref, err := it.NextRef(ctx)
		if errors.Is(err, io.EOF) || err == nil && ref.Span != span {
			return fmt.Errorf("span %d: %w", span, ErrNoLeaf)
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
	return nil
}

// DataRanges calls fn, in order, for ranges that together are the data among the n guest bytes at off. Ranges may be
// adjacent. It reads only the leaves of spans that have both data and holes. It returns ErrLimit for a range outside the disk.
func DataRanges(ctx context.Context, g Getter, r Root, off, n int64, fn func(off, n int64) error) error {
	if off < 0 || n < 0 || off > r.Length-n {
		return fmt.Errorf("%w: %d bytes from %d of a disk of %d", ErrLimit, n, off, r.Length)
	}
	shape := r.Shape()
	end := off + n
	it := Leaves(g, r)
	it.SeekSpan(off / shape.Span)
	for off < end {
		ref, err := it.NextRef(ctx)
		start := ref.Span * shape.Span
		if errors.Is(err, io.EOF) || err == nil && start >= end {
			return nil
		}
		if err != nil {
			return err
		}
		from := max(off, start)
		off = min(end, start+shape.Span)
		if ref.Bytes == shape.SpanLength(ref.Span) {
			err = fn(from, off-from)
		} else {
			err = leafData(ctx, g, r, ref, from, off, fn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// leafData calls fn for the parts of one leaf's chunks that lie in [off, end).
func leafData(ctx context.Context, g Getter, r Root, ref SpanRef, off, end int64, fn func(off, n int64) error) error {
	leaf, err := ReadLeaf(ctx, g, r, ref)
	if err != nil {
		return err
	}
	_, err = leafExtents(leaf, ref.Span*r.Shape().Span, off, end, func(x Extent) error {
		if x.Entry.Hole() {
			return nil
		}
		return fn(x.Offset, x.Length)
	})
	return err
}
