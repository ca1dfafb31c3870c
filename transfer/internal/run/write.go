package run

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
)

// bufferBlocks is how many blocks a sequential read or write moves at once.
const bufferBlocks = 32

// writer encodes entries that arrive in ascending order.
type writer struct {
	out     *bufio.Writer
	salt    uint32
	block   [blockSize]byte
	filled  int // entries in block
	entries int64
	firsts  []Entry
}

func newWriter(w io.Writer) *writer {
	return &writer{out: bufio.NewWriterSize(w, bufferBlocks*blockSize), salt: rand.Uint32()}
}

func (w *writer) add(e Entry) error {
	le.PutUint64(w.block[w.filled*entrySize:], uint64(e))
	w.filled++
	if w.filled < blockEntries {
		return nil
	}
	return w.endBlock()
}

func (w *writer) endBlock() error {
	clear(w.block[w.filled*entrySize:])
	le.PutUint64(w.block[blockEntries*entrySize:], blockChecksum(w.block[:], w.salt, len(w.firsts)))
	w.firsts = append(w.firsts, entryAt(w.block[:], 0))
	w.entries += int64(w.filled)
	w.filled = 0
	_, err := w.out.Write(w.block[:])
	return err
}

func (w *writer) finish(segments []Segment) error {
	if len(segments) > MaxSegments {
		return fmt.Errorf("a sorted run covers at most %d segments, not %d", MaxSegments, len(segments))
	}
	if w.filled > 0 {
		if err := w.endBlock(); err != nil {
			return err
		}
	}
	b := make([]byte, 0, len(segments)*segmentSize+len(w.firsts)*entrySize+footerSize)
	for _, s := range segments {
		b = le.AppendUint32(append(b, s.ID[:]...), s.Chunks)
	}
	for _, e := range w.firsts {
		b = le.AppendUint64(b, uint64(e))
	}
	b = le.AppendUint32(append(b, magic...), version)
	b = le.AppendUint32(b, w.salt)
	b = le.AppendUint32(b, uint32(len(segments)))
	b = le.AppendUint64(b, uint64(w.entries))
	b = le.AppendUint32(b, crc32.Checksum(b, castagnoli))
	if _, err := w.out.Write(b); err != nil {
		return err
	}
	return w.out.Flush()
}

// Write writes a run. entries must have every chunk of the segments. Write reorders them.
func Write(out io.Writer, segments []Segment, entries []Entry) error {
	slices.Sort(entries)
	w := newWriter(out)
	for _, e := range slices.Compact(entries) {
		if err := w.add(e); err != nil {
			return err
		}
	}
	return w.finish(segments)
}

// InputError is the failure to read one of the runs of a Merge.
type InputError struct {
	Input int // position among the runs
	Err   error
}

func (e *InputError) Error() string { return e.Err.Error() }

func (e *InputError) Unwrap() error { return e.Err }

// Merge writes a run that covers those segments of the inputs for which keep returns true.
func Merge(out io.Writer, inputs []*Run, keep func(input int, s Segment) bool) error {
	var segments []Segment
	var cursors []*cursor
	for i, r := range inputs {
		c := &cursor{run: r, input: i, numbers: make([]int, len(r.segments)), buf: make([]byte, bufferBlocks*blockSize)}
		for n, s := range r.segments {
			c.numbers[n] = -1
			if keep(i, s) {
				c.numbers[n] = len(segments) // ascending, so the entries stay sorted
				segments = append(segments, s)
			}
		}
		if err := c.fill(); err != nil {
			return err
		}
		if len(c.pending) > 0 {
			cursors = append(cursors, c)
		}
	}

	w := newWriter(out)
	for len(cursors) > 0 {
		least := 0
		for i := 1; i < len(cursors); i++ {
			if cursors[i].pending[0] < cursors[least].pending[0] {
				least = i
			}
		}
		c := cursors[least]
		if err := w.add(c.pending[0]); err != nil {
			return err
		}
		c.pending = c.pending[1:]
		if len(c.pending) > 0 {
			continue
		}
		if err := c.fill(); err != nil {
			return err
		}
		if len(c.pending) == 0 {
			cursors = slices.Delete(cursors, least, least+1)
		}
	}
	return w.finish(segments)
}

// cursor reads the entries of one input of a merge in order.
type cursor struct {
	run     *Run
	input   int
	numbers []int // of its segments in the output; -1 for those that are left out
	next    int   // block
	buf     []byte
	decoded []Entry
	pending []Entry // the rest of decoded
}

// fill decodes further blocks. It leaves pending empty only at the end of the run.
func (c *cursor) fill() error {
	c.decoded = c.decoded[:0]
	for len(c.decoded) == 0 && c.next < len(c.run.firsts) {
		if err := c.decodeBlocks(); err != nil {
			return &InputError{Input: c.input, Err: err}
		}
	}
	c.pending = c.decoded
	return nil
}

func (c *cursor) decodeBlocks() error {
	b := c.buf[:min(bufferBlocks, len(c.run.firsts)-c.next)*blockSize]
	if err := readAt(c.run.r, b, int64(c.next)*blockSize); err != nil {
		return err
	}
	for stored := range slices.Chunk(b, blockSize) {
		block, err := c.run.verify(stored, c.next)
		if err != nil {
			return err
		}
		c.next++
		for i := range len(block) / entrySize {
			e := entryAt(block, i)
			if e.segment() >= len(c.numbers) {
				return fmt.Errorf("%w: segment %d of %d", ErrDamaged, e.segment(), len(c.numbers))
			}
			if n := c.numbers[e.segment()]; n >= 0 {
				c.decoded = append(c.decoded, e.in(n))
			}
		}
	}
	return nil
}
