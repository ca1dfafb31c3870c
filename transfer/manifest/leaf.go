package manifest

import (
	"encoding/binary"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
)

// Entry is one chunk or one hole of a span.
type Entry struct {
	ID     chunk.ID // zero for a hole
	Length uint32   // bytes
}

// Hole reports whether the entry is a hole.
func (e Entry) Hole() bool { return e.ID.IsZero() }

// Leaf lists the chunks and holes of one span in address order. A span without data has no leaf. Build one with
// AddChunk and AddHole. Do not modify a decoded leaf, because it may be shared.
type Leaf struct {
	Entries []Entry
}

func (l *Leaf) AddChunk(ref chunk.Ref) {
	l.Entries = append(l.Entries, Entry{ID: ref.ID, Length: ref.Length})
}

// Chunks returns the entries that are not holes, repeats included.
func (l *Leaf) Chunks() []chunk.Ref {
	refs := make([]chunk.Ref, 0, len(l.Entries))
	for _, e := range l.Entries {
		if !e.Hole() {
			refs = append(refs, chunk.Ref(e))
		}
	}
	return refs
}

// AddHole appends a hole of length bytes, and merges it with a preceding hole.
func (l *Leaf) AddHole(length uint32) {
	if n := len(l.Entries); n > 0 && l.Entries[n-1].Hole() {
		l.Entries[n-1].Length += length
		return
	}
	if length > 0 {
		l.Entries = append(l.Entries, Entry{Length: length})
	}
}

// Sums returns the leaf's data bytes and its number of chunks, including repetitions.
func (l *Leaf) Sums() Sums {
	var s Sums
	for _, e := range l.Entries {
		if !e.Hole() {
			s = s.add(Sums{Bytes: int64(e.Length), Count: 1})
		}
	}
	return s
}

// Distinct returns the leaf's chunks without repetitions, in order of first use.
func (l *Leaf) Distinct() []chunk.Ref { return l.Numbered().Refs }

// Numbered holds a leaf's distinct chunks and the numbers by which frame tables refer to them.
type Numbered struct {
	Refs    []chunk.Ref // the first is number 1
	numbers *idmap.Map[uint32]
}

// Numbered numbers the leaf's chunks in order of first use.
func (l *Leaf) Numbered() Numbered {
	n := Numbered{make([]chunk.Ref, 0, len(l.Entries)), idmap.Make[uint32](len(l.Entries))}
	for _, e := range l.Entries {
		if e.Hole() {
			continue
		}
		if number := n.numbers.Place(e.ID); *number == 0 {
			n.Refs = append(n.Refs, chunk.Ref{ID: e.ID, Length: e.Length})
			*number = uint32(len(n.Refs))
		}
	}
	return n
}

// Of returns a chunk's number, or 0 if it is not in the leaf.
func (n Numbered) Of(id chunk.ID) int {
	number, _ := n.numbers.Get(id)
	return int(number)
}

// Encode validates the leaf for a span of length bytes that was chunked with p, and returns its encoding. It fails with
// ErrInvalid or ErrLimit.
func (l *Leaf) Encode(p chunk.Params, length int64) ([]byte, error) {
	if err := l.check(p, length); err != nil {
		return nil, err
	}
	b := appendHeader(make([]byte, 0, headerSize+4+len(l.Entries)*(digest.Size+4)), magicLeaf)
	b = binary.AppendUvarint(b, uint64(len(l.Entries)))
	for _, e := range l.Entries {
		v := uint64(e.Length) << 1
		if e.Hole() {
			v |= 1
		}
		b = binary.AppendUvarint(b, v)
	}
	for _, e := range l.Entries {
		if !e.Hole() {
			b = append(b, e.ID[:]...)
		}
	}
	if len(b) > MaxNode {
		return nil, fmt.Errorf("%w: leaf of %d entries", ErrLimit, len(l.Entries))
	}
	return b, nil
}

// DecodeLeaf parses the output of Encode for the same arguments, and rejects any other input.
func DecodeLeaf(b []byte, p chunk.Params, length int64) (*Leaf, error) {
	d := decoder{b: b}
	d.header(magicLeaf)
	n := d.count(1)
	if n > (len(d.b)+16)/17 { // holes are never adjacent, so at least every other entry has an id
		d.fail("%d entries announced in %d bytes", n, len(d.b))
		return nil, d.err
	}

	l := &Leaf{Entries: make([]Entry, n)}
	holes := make([]bool, len(l.Entries))
	for i := range l.Entries {
		v := d.uvarint()
		if v>>1 > uint64(max(length, 0)) {
			d.fail("entry of %d bytes", v>>1)
		}
		l.Entries[i].Length = uint32(v >> 1)
		holes[i] = v&1 == 1
	}

	for i, hole := range holes {
		if hole {
			continue
		}
		l.Entries[i].ID = d.digest()
		if l.Entries[i].Hole() {
			d.fail("chunk without id")
		}
	}

	if err := d.end(); err != nil {
		return nil, err
	}
	if err := l.check(p, length); err != nil {
		return nil, err
	}
	return l, nil
}

func (l *Leaf) check(p chunk.Params, length int64) error {
	var at int64
	data := false
	hole := false
	for _, e := range l.Entries {
		end := at + int64(e.Length)
		switch {
		case e.Length == 0:
			return invalid("entry without bytes at %d", at)
		case end > length:
			return invalid("entries reach beyond the span's %d bytes", length)
		case e.Hole() && hole:
			return invalid("two holes in a row at %d", at)
		case e.Hole() && (at%int64(p.HoleBlock) != 0 || end%int64(p.HoleBlock) != 0 && end != length):
			return invalid("hole from %d to %d is not a multiple of %d", at, end, p.HoleBlock)
		case !e.Hole() && e.Length > p.Max:
			return invalid("chunk of %d bytes exceeds the maximum of %d", e.Length, p.Max)
		}
		hole = e.Hole()
		data = data || !hole
		at = end
	}

	if at != length {
		return invalid("entries are %d bytes, the span is %d", at, length)
	}
	if !data {
		return invalid("leaf without a chunk")
	}
	return nil
}
