package xz

import (
	"encoding/binary"
	"io"
)

// pieceSize is the unit in which memory for compressed bytes is borrowed.
const pieceSize = 512 << 10

// bufferedBlock reads a block's compressed bytes ahead, to find where the next block begins. Read returns what was read
// ahead, and continues with the file. Faults in the block are thus left for the decoder to report.
type bufferedBlock struct {
	memory Memory
	rest   io.Reader // the file after the pieces; nil if it belongs to the next block
	err    error     // from rest
	pieces []piece

	packed, plain int64 // sizes of the chunks that were loaded
}

type piece struct {
	unread  []byte
	release func()
}

// load reads all chunks, the padding and the check of a block, and reports whether it got that far.
func (b *bufferedBlock) load(checkLength int) bool {
	for {
		control := b.take(1)
		switch {
		case control == nil:
			return false
		case control[0] == 0:
			b.packed++
			return b.take(int(-b.packed&3)+checkLength) != nil
		case !b.loadChunk(control[0]):
			return false
		}
	}
}

// loadChunk reads the rest of the LZMA2 chunk that starts with a control byte.
func (b *bufferedBlock) loadChunk(control byte) bool {
	var h []byte
	switch {
	case control >= 0xc0:
		h = b.take(5)
	case control >= 0x80:
		h = b.take(4)
	case control <= 2:
		h = b.take(2)
	}
	if h == nil {
		return false
	}
	plain := int(binary.BigEndian.Uint16(h)) + 1
	packed := plain
	if control >= 0x80 {
		plain, packed = compressedSizes(control, h)
	}
	b.plain += int64(plain)
	b.packed += int64(1 + len(h) + packed)
	return b.take(packed) != nil
}

// take reads the next n bytes of the file, at most maxPacked. It returns nil if there is no memory or the read fails.
func (b *bufferedBlock) take(n int) []byte {
	if last := len(b.pieces) - 1; last < 0 || len(b.pieces[last].unread)+n > pieceSize {
		buffer, release := b.memory.Borrow(pieceSize)
		if buffer == nil {
			return nil
		}
		b.pieces = append(b.pieces, piece{buffer[:0], release})
	}
	last := &b.pieces[len(b.pieces)-1]
	at := len(last.unread)
	n, b.err = io.ReadFull(b.rest, last.unread[at:at+n])
	last.unread = last.unread[:at+n]
	if b.err != nil {
		return nil
	}
	return last.unread[at:]
}

func (b *bufferedBlock) Read(p []byte) (int, error) {
	for len(b.pieces) > 0 && len(b.pieces[0].unread) == 0 {
		b.releaseFirst()
	}
	switch {
	case len(b.pieces) > 0:
		n := copy(p, b.pieces[0].unread)
		b.pieces[0].unread = b.pieces[0].unread[n:]
		return n, nil
	case b.err != nil:
		return 0, b.err
	case b.rest == nil:
		return 0, io.EOF
	}
	return b.rest.Read(p)
}

func (b *bufferedBlock) releaseFirst() {
	b.pieces[0].release()
	b.pieces[0] = piece{}
	b.pieces = b.pieces[1:]
}

// release gives back the pieces that remain.
func (b *bufferedBlock) release() {
	for len(b.pieces) > 0 {
		b.releaseFirst()
	}
}
