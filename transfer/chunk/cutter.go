package chunk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
)

// Piece is a chunk or a hole of a span. Pieces come in order and without gaps.
type Piece struct {
	Hole   bool
	ID     ID    // zero for a hole
	Offset int64 // bytes from the start of the span
	Length int
}

// Source provides guest bytes and the positions of known holes, as diskformat.Disk does.
type Source interface {
	io.ReaderAt
	// NextData returns the first range at or after off that may hold data. The bytes from off to start are zeros. If
	// there is no more data, start is at or beyond the disk's size.
	NextData(off int64) (start, end int64, err error)
}

// Dense is a Source that reports no holes, so every byte is read.
type Dense struct{ io.ReaderAt }

// NextData reports everything from off on as data.
func (Dense) NextData(off int64) (start, end int64, err error) { return off, 1<<63 - 1, nil }

// Cutter splits spans into chunks and holes, using only the buffer that it was given. It is not safe for concurrent
// use.
type Cutter struct {
	params Params
	limits thresholds
	buf    []byte

	// buf[lo:hi] is the data that is not chunked yet, and starts at offset begin in the span. hole is the length of a
	// hole that is not emitted yet. Between blocks, at most one of the two is non-empty.
	lo, hi int
	begin  int64
	hole   int64
	emit   func(Piece, []byte) error

	cut    []Piece // chunks to hash in one call, at most hashBatch
	hasher Hasher
}

// hashBatch is the maximum number of chunks hashed in one call of digest.Sums.
const hashBatch = 64

// NewCutter returns a Cutter that works in buf, which must hold at least p.BufferSize() bytes. A larger buffer allows
// longer reads, and 1 MiB above the minimum is enough.
func NewCutter(p Params, buf []byte) (*Cutter, error) {
	if err := p.Validate(); err != nil {
		return nil, err
	}
	if len(buf) < p.BufferSize() {
		return nil, fmt.Errorf("%w: buffer of %d bytes, want at least %d", ErrParams, len(buf), p.BufferSize())
	}
	return &Cutter{params: p, limits: p.thresholds(), buf: buf}, nil
}

// Span splits the span at guest address start. length is Params.Span, or less at the end of the disk. It calls emit for
// each piece and stops at the first error. data is nil for a hole, and otherwise holds the chunk until emit returns.
// The pieces depend only on the bytes, not on src's hole hints or the buffer size.
func (c *Cutter) Span(ctx context.Context, src Source, start, length int64, emit func(p Piece, data []byte) error) error {
	if start < 0 || length < 0 || uint64(start)%c.params.Span != 0 || uint64(length) > c.params.Span {
		return fmt.Errorf("%w: span at %d of %d bytes", ErrParams, start, length)
	}

	c.lo = 0
	c.hi = 0
	c.begin = 0
	c.hole = 0
	c.emit = emit
	defer func() { c.emit = nil }()

	for pos := int64(0); pos < length; {
		if err := ctx.Err(); err != nil {
			return err
		}

		next, stop, err := c.plan(src, start, pos, length)
		if err != nil {
			return err
		}
		if next > pos {
			if err := c.skip(next - pos); err != nil {
				return err
			}
			pos = next
			continue
		}

		b := c.readBuffer(stop - pos)
		if n, err := src.ReadAt(b, start+pos); n < len(b) {
			if err == nil || errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return fmt.Errorf("read %d bytes at %d: %w", len(b), start+pos, err)
		}
		if err := c.scanBlocks(b); err != nil {
			return err
		}
		pos += int64(len(b))
	}

	return c.finish()
}

// plan uses src's hole hints to decide what to do at pos. If next > pos, the blocks before next are zeros and can be
// skipped. Otherwise the blocks from pos to stop must be read. Both results are block-aligned or equal to length.
func (c *Cutter) plan(src Source, start, pos, length int64) (next, stop int64, err error) {
	from, to, err := src.NextData(start + pos)
	if err != nil {
		return 0, 0, fmt.Errorf("find data at %d: %w", start+pos, err)
	}
	if from >= start+length {
		return length, length, nil
	}
	block := int64(c.params.HoleBlock)
	next = max(pos, (from-start)&^(block-1))
	if to >= start+length {
		return next, length, nil
	}
	stop = min(length, (to-start+block-1)&^(block-1))
	return next, max(stop, min(length, next+block)), nil
}

// readBuffer moves the unchunked data to the front of the buffer and returns the space for the next read. Its length is
// want, or a whole number of blocks if that does not fit.
func (c *Cutter) readBuffer(want int64) []byte {
	if c.lo > 0 {
		copy(c.buf, c.buf[c.lo:c.hi])
		c.lo, c.hi = 0, c.hi-c.lo
	}
	free := (len(c.buf) - c.hi) &^ (int(c.params.HoleBlock) - 1)
	return c.buf[c.hi : c.hi+int(min(want, int64(free)))]
}

// scanBlocks splits b into zero blocks and data, and emits the complete chunks. b must directly follow the unchunked
// data in the buffer.
func (c *Cutter) scanBlocks(b []byte) error {
	at := c.hi
	for len(b) > 0 {
		n := min(len(b), int(c.params.HoleBlock))
		if isZero(b[:n]) {
			if err := c.skip(int64(n)); err != nil {
				return err
			}
		} else {
			if err := c.flushHole(); err != nil {
				return err
			}
			if c.lo == c.hi {
				c.lo, c.hi = at, at
			}
			c.hi += n
		}
		at += n
		b = b[n:]
	}
	return c.cutWhile(int(c.params.Max))
}

// skip adds n bytes of zeros, which end the current run of data.
func (c *Cutter) skip(n int64) error {
	if err := c.cutWhile(1); err != nil {
		return err
	}
	c.hole += n
	return nil
}

func (c *Cutter) finish() error {
	if err := c.cutWhile(1); err != nil {
		return err
	}
	return c.flushHole()
}

func (c *Cutter) flushHole() error {
	if c.hole == 0 {
		return nil
	}
	p := Piece{Hole: true, Offset: c.begin, Length: int(c.hole)}
	c.begin += c.hole
	c.hole = 0
	return c.emit(p, nil)
}

// cutWhile emits chunks while at least enough bytes are unchunked. With enough = 1, it ends the current run of data.
func (c *Cutter) cutWhile(enough int) error {
	for c.hi-c.lo >= enough {
		if err := c.emitSome(enough); err != nil {
			return err
		}
	}
	return nil
}

// emitSome emits up to hashBatch chunks, which it hashes in one call because that is faster.
func (c *Cutter) emitSome(enough int) error {
	at := c.lo
	c.cut = c.cut[:0]
	for c.hi-c.lo >= enough && len(c.cut) < hashBatch {
		n := c.params.cut(c.buf[c.lo:c.hi], c.limits)
		c.cut = append(c.cut, Piece{Offset: c.begin, Length: n})
		c.hasher.Add(c.buf[c.lo : c.lo+n])
		c.lo += n
		c.begin += int64(n)
	}
	for i, id := range c.hasher.IDs() {
		p := c.cut[i]
		p.ID = id
		if err := c.emit(p, c.buf[at:at+p.Length:at+p.Length]); err != nil {
			return err
		}
		at += p.Length
	}
	return nil
}

// zeros is a read-only block for comparisons. 4 KiB fits in the L1 cache.
var zeros [4096]byte

// isZero reports whether all of b is zeros. It returns early on most data.
func isZero(b []byte) bool {
	for len(b) > len(zeros) {
		if !bytes.Equal(b[:len(zeros)], zeros[:]) {
			return false
		}
		b = b[len(zeros):]
	}
	return bytes.Equal(b, zeros[:len(b)])
}
