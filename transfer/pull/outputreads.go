package pull

import (
	"slices"

	"loggia/transfer/chunk"
)

// maxOutputReads limits the number of chunks in an outputReads batch. Unreadable chunks do not count toward
// maxBatchBytes, so without this limit they could wait a long time before they are requested from the source.
const maxOutputReads = 64

// outputReads is a batch of chunks that have been read from the output, but not verified. It allocates on demand.
type outputReads struct {
	reads []outputRead
	buf   []byte // the bytes of the readable chunks, one after the other
}

type outputRead struct {
	seedChunk
	readable bool
}

// fits reports whether the batch has space for a chunk. An empty batch takes a chunk of any length.
func (b *outputReads) fits(c seedChunk) bool {
	return len(b.reads) == 0 || len(b.reads) < maxOutputReads && len(b.buf)+int(c.Length) <= maxBatchBytes
}

// guestReader reads a local disk, such as the output.
type guestReader interface {
	// read fills b from guest offset at, and reports whether it could.
	read(b []byte, at int64) bool
}

// add reads a chunk from the output at guest offset from, and appends it to the batch even if the read fails.
func (b *outputReads) add(out guestReader, c seedChunk, from int64) {
	start := len(b.buf)
	b.buf = slices.Grow(b.buf, int(c.Length))[:start+int(c.Length)]
	readable := out.read(b.buf[start:], from)
	if !readable {
		b.buf = b.buf[:start]
	}
	b.reads = append(b.reads, outputRead{c, readable})
}

// verify empties the batch. In order, it calls intact for each chunk that matches its id, and absent for the others.
func (b *outputReads) verify(absent func(c seedChunk) error, intact func(c seedChunk, data []byte) error) error {
	var refs []chunk.Ref
	for _, r := range b.reads {
		if r.readable {
			refs = append(refs, r.Ref)
		}
	}
	verified := chunk.Verified(b.buf, refs, nil)
	reads := b.reads
	b.reads = b.reads[:0]
	b.buf = b.buf[:0]

	for _, r := range reads {
		var data []byte
		if r.readable {
			data = verified[0]
			verified = verified[1:]
		}
		var err error
		if data == nil {
			err = absent(r.seedChunk)
		} else {
			err = intact(r.seedChunk, data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
