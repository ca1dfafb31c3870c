package bundle

import (
	"context"
	"errors"
	"io"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

// Leaf implements publish.Listing. The base's chunk boundaries are trusted, and the bundle's are not. Leaf returns nil if
// they are wrong, so that chunking the span gives another root. It also does if nearly all of the span is new,
// because the check would decode that data one more time, and save few reads of the base.
func (d *Disk) Leaf(ctx context.Context, p chunk.Params, span int64) (*manifest.Leaf, error) {
	if d.base == nil || d.root.Params != p || d.base.root.Params != p {
		return nil, nil
	}
	id, leaf, err := d.readLeaf(ctx, span)
	if leaf == nil || err != nil {
		return nil, err
	}
	if _, unchanged, err := d.base.records.nodes.get(id); unchanged || err != nil {
		return leaf, err
	}

	pieces := make([]chunk.Piece, len(leaf.Entries))
	var offset, newBytes int64
	for i, e := range leaf.Entries {
		pieces[i] = chunk.Piece{Hole: e.Hole(), ID: e.ID, Offset: offset, Length: int(e.Length)}
		offset += int64(e.Length)
		if _, old, err := d.base.offsets.get(chunk.Ref(e)); err != nil {
			return nil, err
		} else if !old && !e.Hole() {
			newBytes += int64(e.Length)
		}
	}
	if newBytes > leaf.Sums().Bytes/8*7 {
		return nil, nil
	}

	ok, err := p.CheckBoundaries(chunk.ListedSpan{
		Pieces:  pieces,
		Trusted: d.base.hasBoundaries,
		Read:    func(refs []chunk.Ref, dst []byte) error { return d.readChunks(ctx, refs, dst) },
	})
	if !ok {
		return nil, err
	}
	return leaf, nil
}

// readLeaf returns the leaf of a span and its id, or nil if the span is a hole.
func (d *Disk) readLeaf(ctx context.Context, span int64) (chunk.ID, *manifest.Leaf, error) {
	leaves := manifest.Leaves(diskNodes{d}, d.root)
	leaves.SeekSpan(span)
	ref, err := leaves.NextRef(ctx)
	if errors.Is(err, io.EOF) || err == nil && ref.Span != span {
		return chunk.ID{}, nil, nil
	} else if err != nil {
		return chunk.ID{}, nil, err
	}
	leaf, err := manifest.ReadLeaf(ctx, diskNodes{d}, d.root, ref)
	return ref.ID, leaf, err
}

// hasBoundaries is chunk.ListedSpan.Trusted for the chunks of this disk.
func (s *Source) hasBoundaries(ref chunk.Ref, last bool) (bool, error) {
	if _, ok, err := s.offsets.get(ref); !ok || last || err != nil {
		return ok, err
	}
	_, endsRun, err := s.runEnds.get(ref.ID)
	return !endsRun, err
}

// EachChunk calls fn for each use of a chunk, in disk order. With onlyNew, it skips the chunks of the base.
func (d *Disk) EachChunk(ctx context.Context, onlyNew bool, fn func(span int64, id chunk.ID)) error {
	return eachChunk(ctx, diskNodes{d}, d.root, func(ref chunk.Ref, offset int64) error {
		if onlyNew && d.base != nil {
			if _, old, err := d.base.offsets.get(ref); old || err != nil {
				return err
			}
		}
		fn(offset/d.root.Shape().Span, ref.ID)
		return nil
	})
}

// BaseChunks lists the chunks of the disk's base, for a pull that has the base as its seed. It is nil without a base.
func (d *Disk) BaseChunks() pull.KnownChunks {
	if d.base == nil {
		return nil
	}
	return d.base
}

// Chunks implements pull.KnownChunks.
func (s *Source) Chunks(ctx context.Context, fn func(ref chunk.Ref, offset int64) error) error {
	return eachChunk(ctx, s.records, s.root, fn)
}
