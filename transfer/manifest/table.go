package manifest

import (
	"encoding/binary"
	"fmt"
	"math"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// Frame describes a frame's content in a frame table. It has no storage location.
type Frame struct {
	ID     digest.Digest // SHA-256 of its stored bytes
	Stored uint32        // length of the stored bytes
	Chunks []chunk.Ref   // its chunks, in order
}

// Plain returns the frame's uncompressed length in bytes.
func (f Frame) Plain() int64 {
	var n int64
	for _, c := range f.Chunks {
		n += int64(c.Length)
	}
	return n
}

// Share returns the stored bytes that plain of the frame's uncompressed bytes stand for. It rounds up, so that data
// never counts as nothing.
func (f Frame) Share(plain int64) int64 {
	if plain == 0 {
		return 0
	}
	all := f.Plain()
	return (int64(f.Stored)*plain + all - 1) / all
}

// TableLeaf lists frames that together hold all chunks of one span. They are ordered by first use: each frame holds the
// first chunk of the span that none of the earlier frames holds.
type TableLeaf struct {
	Frames []Frame
}

// NewTableLeaf selects the frames for a leaf. find returns a frame that holds the given chunk, and is called once per
// frame needed.
func NewTableLeaf(leaf *Leaf, find func(chunk.Ref) (Frame, error)) (*TableLeaf, error) {
	covered := make(map[chunk.ID]bool)
	t := &TableLeaf{}
	for _, ref := range leaf.Distinct() {
		if covered[ref.ID] {
			continue
		}
		f, err := find(ref)
		if err != nil {
			return nil, err
		}
		for _, c := range f.Chunks {
			covered[c.ID] = true
		}
		if !covered[ref.ID] {
			return nil, invalid("frame %s does not hold chunk %s", f.ID.Short(), ref.ID.Short())
		}
		t.Frames = append(t.Frames, f)
	}
	return t, nil
}

// Sums counts the frames listed and their stored bytes.
func (t *TableLeaf) Sums() Sums {
	var s Sums
	for _, f := range t.Frames {
		s = s.add(Sums{Bytes: int64(f.Stored), Count: 1})
	}
	return s
}

// Used sums the shares of the frames that leaf's chunks take. Each chunk counts once, in the first frame that holds it.
func (t *TableLeaf) Used(leaf *Leaf) (stored int64) {
	n := leaf.Numbered()
	counted := make([]bool, len(n.Refs))
	for _, f := range t.Frames {
		var plain int64
		for _, c := range f.Chunks {
			if k := n.Of(c.ID); k > 0 && !counted[k-1] {
				counted[k-1] = true
				plain += int64(c.Length)
			}
		}
		stored += f.Share(plain)
	}
	return stored
}

// Encode validates t against leaf, and returns the table leaf's node and its continuation nodes in order. It fails with
// ErrInvalid or ErrLimit.
func (t *TableLeaf) Encode(leaf *Leaf) (node []byte, parts [][]byte, err error) {
	n := leaf.Numbered()
	if err := t.check(n); err != nil {
		return nil, nil, err
	}
	return t.encode(n)
}

func (t *TableLeaf) encode(n Numbered) (node []byte, parts [][]byte, err error) {
	runs := splitRuns(t.Frames, n)
	if len(runs)-1 > maxParts {
		return nil, nil, fmt.Errorf("%w: %d frames in the table of one span", ErrLimit, len(t.Frames))
	}
	node = appendHeader(nil, magicTableLeaf)
	node = binary.AppendUvarint(node, uint64(len(runs)-1))
	for _, run := range runs[1:] {
		part := appendHeader(nil, magicTablePart)
		part = binary.AppendUvarint(part, uint64(run.frames))
		part = append(part, run.bytes...)
		id := digest.Of(part)
		node = append(node, id[:]...)
		parts = append(parts, part)
	}
	node = binary.AppendUvarint(node, uint64(runs[0].frames))
	return append(node, runs[0].bytes...), parts, nil
}

// run is the encoded frames that go into one node: the table leaf or one of its continuations.
type run struct {
	frames int
	bytes  []byte
}

// splitRuns encodes the frames and splits them into runs of at most maxPartBytes. It returns at least one run.
func splitRuns(frames []Frame, n Numbered) []run {
	runs := make([]run, 1)
	var b []byte
	for _, f := range frames {
		b = appendFrame(b[:0], f, n)
		last := &runs[len(runs)-1]
		if last.frames > 0 && len(last.bytes)+len(b) > maxPartBytes {
			runs = append(runs, run{})
			last = &runs[len(runs)-1]
		}
		last.frames++
		last.bytes = append(last.bytes, b...)
	}
	return runs
}

func appendFrame(b []byte, f Frame, n Numbered) []byte {
	b = append(b, f.ID[:]...)
	b = binary.AppendUvarint(b, uint64(f.Stored))
	b = binary.AppendUvarint(b, uint64(len(f.Chunks)))
	for _, c := range f.Chunks {
		k := n.Of(c.ID)
		b = binary.AppendUvarint(b, uint64(k))
		if k == 0 {
			b = append(b, c.ID[:]...)
			b = binary.AppendUvarint(b, uint64(c.Length))
		}
	}
	return b
}

// check validates the table leaf against the format's rules. n holds the manifest leaf's chunks.
func (t *TableLeaf) check(n Numbered) error {
	covered := make([]bool, len(n.Refs))
	next := 0
	for _, f := range t.Frames {
		if err := f.check(n, covered); err != nil {
			return err
		}
		if next == len(covered) || !covered[next] {
			return invalid("frame %s is unused or out of order", f.ID.Short())
		}
		for next < len(covered) && covered[next] {
			next++
		}
	}
	if next < len(covered) {
		return invalid("no frame for chunk %s", n.Refs[next].ID.Short())
	}
	return nil
}

// check validates the frame, and marks the leaf's chunks that it holds in covered.
func (f Frame) check(n Numbered, covered []bool) error {
	if f.ID.IsZero() || f.Stored == 0 || len(f.Chunks) == 0 {
		return invalid("frame %s stores %d bytes of %d chunks", f.ID.Short(), f.Stored, len(f.Chunks))
	}
	if len(f.Chunks) > MaxFrameChunks || f.Plain() > MaxFramePlain {
		return fmt.Errorf("%w: frame %s of %d chunks, %d bytes", ErrLimit, f.ID.Short(), len(f.Chunks), f.Plain())
	}
	for _, c := range f.Chunks {
		k := n.Of(c.ID)
		if c.Length == 0 || c.ID.IsZero() || k > 0 && c.Length != n.Refs[k-1].Length {
			return invalid("chunk %s of %d bytes in frame %s", c.ID.Short(), c.Length, f.ID.Short())
		}
		if k > 0 {
			covered[k-1] = true
		}
	}
	return nil
}

func decodeTableLeaf(b []byte, refs []chunk.Ref) (*TableLeaf, []chunk.ID, error) {
	d := decoder{b: b}
	d.header(magicTableLeaf)
	more := make([]chunk.ID, d.count(digest.Size))
	if len(more) > maxParts {
		return nil, nil, fmt.Errorf("%w: %d continuations", ErrLimit, len(more))
	}
	for i := range more {
		more[i] = d.digest()
	}
	t := &TableLeaf{}
	d.frames(refs, t)
	return t, more, d.end()
}

func decodeTablePart(b []byte, refs []chunk.Ref, t *TableLeaf) error {
	d := decoder{b: b}
	d.header(magicTablePart)
	d.frames(refs, t)
	return d.end()
}

// frames reads a count and that many frames. A frame takes at least 35 bytes.
func (d *decoder) frames(refs []chunk.Ref, t *TableLeaf) {
	for range d.count(digest.Size + 3) {
		f := Frame{ID: d.digest()}
		stored := d.uvarint()
		if stored > math.MaxUint32 {
			d.fail("frame of %d stored bytes", stored)
		}
		f.Stored = uint32(stored)
		n := d.count(1)
		if n > MaxFrameChunks {
			d.fail("frame of %d chunks", n)
		}
		if d.err != nil {
			return
		}
		f.Chunks = make([]chunk.Ref, n)
		for i := range f.Chunks {
			f.Chunks[i] = d.chunk(refs)
		}
		t.Frames = append(t.Frames, f)
	}
}

func (d *decoder) chunk(refs []chunk.Ref) chunk.Ref {
	k := d.uvarint()
	switch {
	case k > uint64(len(refs)):
		d.fail("chunk number %d of %d", k, len(refs))
	case k > 0:
		return refs[k-1]
	default:
		ref := chunk.Ref{ID: d.digest()}
		n := d.uvarint()
		if n > chunk.MaxChunk {
			d.fail("chunk of %d bytes", n)
		}
		ref.Length = uint32(n)
		return ref
	}
	return chunk.Ref{}
}
