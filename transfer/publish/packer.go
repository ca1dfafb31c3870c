package publish

import (
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
)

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

func (p *packer) reset() { p.refs, p.plain = p.refs[:0], p.plain[:0] }
