package manifest

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// Iterator iterates over a manifest's leaves in address order. It holds at most MaxHeight inner nodes and is not safe
// for concurrent use.
type Iterator struct {
	get  Getter
	root Root
	at   cursor
}

// Leaves starts an Iterator at the first leaf.
func Leaves(g Getter, r Root) *Iterator {
	return &Iterator{get: g, root: r, at: cursor{get: g, magic: magicInner, shape: r.Shape(), top: r.Top, sums: r.sums()}}
}

// SeekSpan moves forward or backward to the first leaf at or after span. Only the path to that leaf is read.
func (it *Iterator) SeekSpan(span int64) { it.at.seek(span) }

// NextRef returns a reference to the next leaf without reading it, or returns io.EOF. Callers that read leaves in
// parallel use it with ReadLeaf.
func (it *Iterator) NextRef(ctx context.Context) (SpanRef, error) { return it.at.next(ctx) }

// Next reads the next leaf, or returns io.EOF.
func (it *Iterator) Next(ctx context.Context) (SpanRef, *Leaf, error) {
	ref, err := it.at.next(ctx)
	if err != nil {
		return SpanRef{}, nil, err
	}
	leaf, err := ReadLeaf(ctx, it.get, it.root, ref)
	return ref, leaf, err
}

// ReadLeaf reads the leaf that ref identifies and validates it against its position in the tree.
func ReadLeaf(ctx context.Context, g Getter, r Root, ref SpanRef) (*Leaf, error) {
	leaf, _, err := readLeaf(ctx, g, r, ref)
	return leaf, err
}

func readLeaf(ctx context.Context, g Getter, r Root, ref SpanRef) (*Leaf, []byte, error) {
	node, err := fetch(ctx, g, ref.ID)
	if err != nil {
		return nil, nil, err
	}
	leaf, err := DecodeLeaf(node, r.Params, r.Shape().SpanLength(ref.Span))
	if err != nil {
		return nil, nil, err
	}
	if leaf.Sums() != ref.Sums {
		return nil, nil, invalid("leaf of span %d has %v, its parent says %v", ref.Span, leaf.Sums(), ref.Sums)
	}
	return leaf, node, nil
}

// Walk calls fn for every leaf in address order. It stops at fn's first error and returns it unwrapped.
func Walk(ctx context.Context, g Getter, r Root, fn func(span int64, leaf *Leaf) error) error {
	it := Leaves(g, r)
	it.at.readAll = true
	for {
		ref, leaf, err := it.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := fn(ref.Span, leaf); err != nil {
			return err
		}
	}
}

// Extent is a guest range that is either a hole or part of one chunk.
type Extent struct {
	Offset int64  // guest address
	Length int64  // bytes, at least 1
	Entry  Entry  // the whole chunk; for a hole, ID is zero and Length is meaningless
	Skip   uint32 // offset of the extent within the chunk
}

// Extents calls fn for the extents that cover the n guest bytes at off, in order. A hole that crosses spans may be
// reported as several extents. It returns ErrLimit for a range outside the disk.
func Extents(ctx context.Context, g Getter, r Root, off, n int64, fn func(Extent) error) error {
	if off < 0 || n < 0 || off > r.Length-n {
		return fmt.Errorf("%w: %d bytes from %d of a disk of %d", ErrLimit, n, off, r.Length)
	}

	end := off + n
	it := Leaves(g, r)
	it.SeekSpan(off / r.Shape().Span)
	for off < end {
		ref, err := it.NextRef(ctx)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}

		start := end
		if err == nil {
			start = min(end, ref.Span*r.Shape().Span)
		}
		if off < start {
			if err := fn(Extent{Offset: off, Length: start - off}); err != nil {
				return err
			}
			off = start
		}
		if off == end {
			return nil
		}

		leaf, err := ReadLeaf(ctx, g, r, ref)
		if err != nil {
			return err
		}
		if off, err = leafExtents(leaf, ref.Span*r.Shape().Span, off, end, fn); err != nil {
			return err
		}
	}
	return nil
}

// leafExtents calls fn for the extents of [off, end) in a leaf that starts at address at. It returns the address where
// it stopped.
func leafExtents(leaf *Leaf, at, off, end int64, fn func(Extent) error) (int64, error) {
	for _, e := range leaf.Entries {
		next := at + int64(e.Length)
		if next > off && off < end {
			stop := min(next, end)
			x := Extent{Offset: off, Length: stop - off, Entry: e}
			if !e.Hole() {
				x.Skip = uint32(off - at)
			}
			if err := fn(x); err != nil {
				return off, err
			}
			off = stop
		}
		at = next
	}
	return off, nil
}
