package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sort"
	"sync"

	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/manifest"
)

// ErrBase wraps the error of a read that needed chunks of the base.
var ErrBase = errors.New("read the base")

// Disk is one disk of a bundle. It is a publish.Source and a pull.Source, which verify the bytes that they read.
// It is safe for concurrent use.
type Disk struct {
	ctx      context.Context // for ReadAt and NextData
	root     manifest.Root
	records  *records
	base     *Source // may be nil
	outside  Chunks  // if set, it supplies everything, and records is empty
	decoders sync.Pool
}

// Disk returns the disk at a position of a loaded bundle, after verifying that all of its data is in the bundle or
// in base. base is the Source that the disk was written with, or nil. ctx also applies to ReadAt and NextData.
func (r *Reader) Disk(ctx context.Context, position int, root chunk.ID, base *Source) (_ *Disk, err error) {
	if position < 0 || position >= len(r.loaded) {
		return nil, fmt.Errorf("disk %d of the bundle is not loaded", position)
	}
	d := &Disk{ctx: ctx, records: r.loaded[position], base: base}
	d.decoders.New = func() any { return new(delta.Decoder) }
	if d.root, err = manifest.Open(ctx, d.records, root); err == nil {
		err = d.verify(ctx)
	}
	if errors.Is(err, errAbsent) || isManifestFault(err) {
		err = corrupt("%v", err)
	}
	if err != nil {
		return nil, err
	}
	return d, nil
}

// Chunks supplies the manifest nodes and chunks of a disk that is in no bundle. It must be safe for concurrent use.
type Chunks interface {
	manifest.Getter
	delta.Reader
}

// Disk returns a disk that is read from outside as it is needed. ctx also applies to ReadAt and NextData.
func (s *Scratch) Disk(ctx context.Context, root chunk.ID, outside Chunks) (*Disk, error) {
	opened, err := manifest.Open(ctx, outside, root)
	if err != nil {
		return nil, err
	}
	return &Disk{ctx: ctx, root: opened, records: s.newRecords(nil), outside: outside}, nil
}

func (d *Disk) verify(ctx context.Context) error {
	verified := d.records.scratch.newTable()
	return eachChunk(ctx, diskNodes{d}, d.root, func(ref chunk.Ref, _ int64) error {
		if _, ok, err := d.records.chunks.get(ref.ID); err != nil {
			return err
		} else if !ok && d.base != nil {
			_, err = d.base.locate(ref)
			return err
		}
		if first, err := verified.add(ref.ID, 0); !first || err != nil {
			return err
		}
		_, err := d.records.chunk(ref, d.decoder(ctx))
		return err
	})
}

// diskNodes finds the nodes of a manifest in the bundle, or else in the base.
type diskNodes struct{ *Disk }

func (d diskNodes) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	if d.outside != nil {
		return d.outside.Node(ctx, id)
	}
	node, err := d.records.Node(ctx, id)
	if errors.Is(err, errAbsent) && d.base != nil {
		return d.base.records.Node(ctx, id)
	}
	return node, err
}

// decoder returns a decodeFunc that reports every failure as ErrCorrupt, except cancellation and a failed read of a
// chunk that the base has.
func (d *Disk) decoder(ctx context.Context) decodeFunc {
	return func(encoded []byte, refs []chunk.Ref) (decoded, error) {
		if !delta.Is(encoded) || d.base == nil {
			chunks, err := d.records.scratch.decodeFrame(encoded, refs)
			if err != nil {
				return nil, corrupt("%v", err)
			}
			return chunks, nil
		}
		decoder := d.decoders.Get().(*delta.Decoder)
		defer d.decoders.Put(decoder)
		plain, err := decoder.Decode(ctx, encoded, refs, d.base)
		switch {
		case err == nil:
			return split(bytes.Clone(plain), refs), nil
		case errors.Is(err, errAbsent):
			return nil, corrupt("a delta refers to a chunk that is not part of the base")
		case ctx.Err() != nil, errors.Is(err, delta.ErrBase):
			return nil, err
		}
		return nil, corrupt("%v", err)
	}
}

// readChunks fills dst with the chunks, one after the other.
func (d *Disk) readChunks(ctx context.Context, refs []chunk.Ref, dst []byte) error {
	if d.outside != nil {
		return d.outside.ReadChunks(ctx, refs, dst)
	}
	var fromBase []chunk.Ref
	var targets [][]byte
	for _, ref := range refs {
		data, err := d.records.chunk(ref, d.decoder(ctx))
		if errors.Is(err, errAbsent) && d.base != nil {
			fromBase = append(fromBase, ref)
			targets = append(targets, dst[:ref.Length])
		} else if err != nil {
			return blameBundle(err)
		}
		copy(dst[:ref.Length], data)
		dst = dst[ref.Length:]
	}
	if len(fromBase) == 0 {
		return nil
	}
	data := make([]byte, totalLength(fromBase)) // so that one request fetches them all
	if err := d.base.ReadChunks(ctx, fromBase, data); err != nil {
		return fmt.Errorf("%w: %w", ErrBase, blameBundle(err))
	}
	for _, target := range targets {
		data = data[copy(target, data):]
	}
	return nil
}

// blameBundle turns errAbsent into ErrCorrupt. verify has found every chunk id, so a chunk can be absent now only
// because the manifest states a wrong length for it.
func blameBundle(err error) error {
	if errors.Is(err, errAbsent) {
		return corrupt("%v", err)
	}
	return err
}

// extent is a chunk at an offset of the disk.
type extent struct {
	chunk.Ref
	offset int64
}

func (e extent) end() int64 { return e.offset + int64(e.Length) }

func extentsOf(root manifest.Root, span int64, leaf *manifest.Leaf) []extent {
	extents := make([]extent, 0, len(leaf.Entries))
	offset := span * root.Shape().Span
	for _, e := range leaf.Entries {
		if !e.Hole() {
			extents = append(extents, extent{chunk.Ref(e), offset})
		}
		offset += int64(e.Length)
	}
	return extents
}

// extents returns the chunks of a span with their disk offsets, or none if the span is a hole. The result is cached.
func (d *Disk) extents(ctx context.Context, span int64) ([]extent, error) {
	return cached(d.records.scratch, cacheKey{d, span}, func() ([]extent, int, error) {
		const bytesPerExtent = 48
		_, leaf, err := d.readLeaf(ctx, span)
		if leaf == nil || err != nil {
			return nil, 0, err
		}
		return extentsOf(d.root, span, leaf), bytesPerExtent * len(leaf.Entries), nil
	})
}

// extentsFrom returns the chunks from offset to the end of its span, including the one that contains offset.
func (d *Disk) extentsFrom(offset int64) ([]extent, error) {
	all, err := d.extents(d.ctx, offset/d.root.Shape().Span)
	return all[sort.Search(len(all), func(i int) bool { return all[i].end() > offset }):], err
}

func (d *Disk) nextSpan(offset int64) int64 {
	span := d.root.Shape().Span
	return (offset/span + 1) * span
}

// Size returns the length of the disk.
func (d *Disk) Size() int64 { return d.root.Length }

// NextData returns the first run of data at or after offset. At the end it returns the disk's size twice.
func (d *Disk) NextData(offset int64) (start, end int64, err error) {
	extents, err := d.extentsFrom(offset)
	if err == nil && len(extents) == 0 {
		leaves := manifest.Leaves(diskNodes{d}, d.root)
		leaves.SeekSpan(offset/d.root.Shape().Span + 1)
		var next manifest.SpanRef
		if next, err = leaves.NextRef(d.ctx); errors.Is(err, io.EOF) {
			return d.Size(), d.Size(), nil
		} else if err == nil {
			extents, err = d.extents(d.ctx, next.Span)
		}
	}
	if err != nil {
		return 0, 0, err
	}
	start, end = max(offset, extents[0].offset), extents[0].end()
	for _, e := range extents[1:] {
		if e.offset != end {
			break
		}
		end = e.end()
	}
	return start, end, nil
}

func (d *Disk) ReadAt(b []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, fmt.Errorf("negative offset %d", offset)
	}

	n := max(0, min(int64(len(b)), d.Size()-offset))
	var overlapping []extent
	var refs []chunk.Ref
	for at := offset; at < offset+n; at = d.nextSpan(at) {
		extents, err := d.extentsFrom(at)
		if err != nil {
			return 0, err
		}
		for _, e := range extents {
			if e.offset >= offset+n {
				break
			}
			overlapping = append(overlapping, e)
			refs = append(refs, e.Ref)
		}
	}

	data := make([]byte, totalLength(refs))
	if err := d.readChunks(d.ctx, refs, data); err != nil {
		return 0, err
	}

	clear(b[:n])
	for _, e := range overlapping {
		copy(b[max(0, e.offset-offset):n], data[max(0, offset-e.offset):e.Length])
		data = data[e.Length:]
	}

	if n < int64(len(b)) {
		return int(n), io.EOF
	}
	return int(n), nil
}
