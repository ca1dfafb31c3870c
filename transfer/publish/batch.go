package publish

import (
	"fmt"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/wire"
)

// batch is one stream of records in a buffer of fixed capacity.
type batch struct {
	buf    []byte
	w      *wire.Writer
	stored int64 // stored bytes of the frames in it
	worker int   // the worker that fills it
	target int   // size limit in bytes; the first record may exceed it
}

func newBatch(mem []byte) *batch {
	b := &batch{buf: mem[:0:len(mem)], target: len(mem), w: wire.NewWriter(nil)}
	b.reset()
	return b
}

func (b *batch) reset() {
	b.buf = b.buf[:0]
	b.stored = 0
	b.w.Reset(b)
}

// Write appends to the buffer. Callers check for space with fits first.
func (b *batch) Write(p []byte) (int, error) {
	if len(p) > cap(b.buf)-len(b.buf) {
		return 0, fmt.Errorf("batch of %d bytes is full", cap(b.buf))
	}
	b.buf = append(b.buf, p...)
	return len(p), nil
}

// fits reports whether a record of the given size and the end marker stay within the target. An empty batch takes any record.
func (b *batch) fits(record int) bool {
	return b.empty() || b.w.Size()+int64(record)+wire.EndSize <= int64(b.target)
}

func (b *batch) empty() bool { return len(b.buf) == 0 }

func (b *batch) frame(refs []chunk.Ref, stored []byte) error {
	b.stored += int64(len(stored))
	return b.w.Frame(refs, stored)
}

func (b *batch) leaf(span int64, node []byte) error { return b.w.Leaf(span, node) }

// maxRefs returns the maximum number of chunks that a worker puts in one frame.
func (o Options) maxRefs() int { return min(wire.MaxRefs, o.Frame/int(o.Params.Min)+1) }

// minBatch returns the smallest batch size that fits any frame and any leaf.
func (o Options) minBatch() int {
	record := max(wire.FrameSize(o.maxRefs(), frame.Bound(o.Frame)), wire.LeafSize(manifest.MaxNode))
	return wire.HeaderSize + record + wire.EndSize
}

// packer collects one worker's new chunks into frames, one frame at a time.
type packer struct {
	enc    frame.Compressor
	refs   []chunk.Ref
	plain  []byte
	stored []byte
}

func newPacker(o Options, enc frame.Compressor, mem *arena) *packer {
	return &packer{
		enc:    enc,
		refs:   make([]chunk.Ref, 0, o.maxRefs()),
		plain:  mem.take(o.Frame)[:0],
		stored: mem.take(frame.Bound(o.Frame))[:0],
	}
}

func (p *packer) empty() bool { return len(p.plain) == 0 }

// fits reports whether the current frame has space for a chunk of n bytes.
func (p *packer) fits(n int) bool {
	return len(p.plain)+n <= cap(p.plain) && len(p.refs) < cap(p.refs)
}

// add appends a chunk and returns the slice that the caller must fill with its bytes.
func (p *packer) add(ref chunk.Ref) []byte {
	p.refs = append(p.refs, ref)
	at := len(p.plain)
	p.plain = p.plain[:at+int(ref.Length)]
	return p.plain[at:]
}

// seal encodes the collected chunks as a frame, which is valid until the next call.
func (p *packer) seal() ([]byte, error) {
	stored, _, err := frame.Encode(p.stored[:0], p.plain, p.enc)
	return stored, err
}

func (p *packer) reset() {
	p.refs = p.refs[:0]
	p.plain = p.plain[:0]
}
