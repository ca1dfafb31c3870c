package codec

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/klauspost/compress/huff0"
)

// maxBlock is the most that one zstd block may decompress to.
const maxBlock = 128 << 10

// The number of extra bits of each literal length code and match length code (RFC 8878, section 3.1.1.3.2.1.1).
var (
	literalLengths = newLengthCodes(16, 1, 1, 1, 1, 2, 2, 3, 3, 4, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16)
	matchLengths   = newLengthCodes(32, 1, 1, 1, 1, 2, 2, 3, 3, 4, 4, 5, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16)
)

// field is a number as a code, which is entropy coded, and extra bits, which are not.
type field struct {
	code, width uint8
	extra       uint32
}

// lengthCodes holds the first length of each code, and then the end of the last.
type lengthCodes []int

func newLengthCodes(exact int, widths ...int) lengthCodes {
	first := lengthCodes{0}
	for i, width := range append(make([]int, exact), widths...) {
		first = append(first, first[i]+1<<width)
	}
	return first
}

func (first lengthCodes) field(n int) field {
	code := min(n, 16)
	for first[code+1] <= n {
		code++
	}
	return field{uint8(code), uint8(bits.TrailingZeros(uint(first[code+1] - first[code]))), uint32(n - first[code])}
}

// blockWriter writes zstd blocks (RFC 8878, section 3.1.1.2). No block uses the tables or offsets of an earlier one.
type blockWriter struct {
	huffman  huff0.Scratch
	literals []byte
	fields   [][3]field // literal length, offset, match length
	tables   [3]fseTable
}

// append appends the block of src, which starts with the sequences.
func (w *blockWriter) append(dst, src []byte, sequences []sequence, last bool) []byte {
	w.literals, w.fields = w.literals[:0], w.fields[:0]
	rest, previous := src, 0
	for _, s := range sequences {
		w.literals, rest = append(w.literals, rest[:s.literals]...), rest[s.literals+s.length:]
		value := uint32(s.offset + 3)
		if s.offset == previous && s.literals > 0 {
			value = 1 // repeats the offset
		}
		code := uint8(bits.Len32(value) - 1)
		w.fields = append(w.fields, [3]field{literalLengths.field(s.literals), {code, code, value - 1<<code}, matchLengths.field(s.length - 3)})
		previous = s.offset
	}
	w.literals = append(w.literals, rest...)

	start, header := len(dst), 2<<1 // a compressed block
	dst = w.appendSequences(w.appendLiterals(append(dst, 0, 0, 0)))
	if len(dst)-start-3 >= len(src) {
		dst, header = append(dst[:start+3], src...), 0 // a raw block
	}
	if header |= (len(dst) - start - 3) << 3; last {
		header |= 1
	}
	appendUint(dst[:start], uint64(header), 3)
	return dst
}

func appendUint(dst []byte, v uint64, size int) []byte {
	for i := range size {
		dst = append(dst, byte(v>>(8*i)))
	}
	return dst
}

func (w *blockWriter) appendLiterals(dst []byte) []byte {
	const raw, compressed, longestHeader = 0, 2, 3 << 2
	n := uint64(len(w.literals))
	if n >= 64 {
		w.huffman.Reuse = huff0.ReusePolicyNone
		if out, _, err := huff0.Compress4X(w.literals, &w.huffman); err == nil {
			return append(appendUint(dst, compressed|longestHeader|n<<4|uint64(len(out))<<22, 5), out...)
		}
	}
	return append(appendUint(dst, raw|longestHeader|n<<4, 3), w.literals...)
}

func (w *blockWriter) appendSequences(dst []byte) []byte {
	n := len(w.fields)
	switch {
	case n == 0:
		return append(dst, 0)
	case n < 0x80:
		dst = append(dst, byte(n))
	case n < 0x7f00:
		dst = append(dst, byte(0x80+n>>8), byte(n))
	default:
		dst = appendUint(append(dst, 0xff), uint64(n-0x7f00), 2)
	}
	out := bitWriter{b: append(dst, 0b10_10_10_00)} // all three tables follow
	for i := range w.tables {
		w.tables[i].build(w.fields, i)
		w.tables[i].describe(&out)
	}
	// The decoder reads the bits backwards.
	literal, offset, match := &w.tables[0], &w.tables[1], &w.tables[2]
	for i := n - 1; i >= 0; i-- {
		f := &w.fields[i]
		if i < n-1 {
			out.add(offset.encode(f[1].code))
			out.add(match.encode(f[2].code))
			out.add(literal.encode(f[0].code))
			out.flush()
		}
		out.add(f[0].extra, f[0].width)
		out.add(f[2].extra, f[2].width)
		out.flush()
		out.add(f[1].extra, f[1].width)
	}
	out.flush()
	for _, t := range []*fseTable{match, offset, literal} {
		out.add(t.state, t.log)
	}
	out.add(1, 1)
	out.pad()
	return out.b
}

// fseTable is a finite state entropy coder (RFC 8878, section 4.1) for one of the three fields.
type fseTable struct {
	log    uint8 // there are 1<<log states
	count  [64]uint32
	widest [64]uint8      // the most bits that a step to the code takes
	first  [64]uint32     // index into states
	states [1 << 8]uint32 // grouped by code, each plus 1<<log
	state  uint32
}

// build shares out the states by the frequency of the codes, and starts in a state of the last code.
func (t *fseTable) build(fields [][3]field, column int) {
	t.log, t.count = uint8(min(max(bits.Len(uint(len(fields)))-2, 6), 8)), [64]uint32{}
	for i := range fields {
		t.count[fields[i][column].code]++
	}
	size, n, sum := uint32(1)<<t.log, uint32(len(fields)), uint32(0)
	for code, count := range t.count {
		if count > 0 || code < 2 { // a table needs 2 codes
			t.count[code] = max(1, (count*size+n/2)/n)
			sum += t.count[code]
		}
	}
	for sum != size {
		if largest := &t.count[slices.Index(t.count[:], slices.Max(t.count[:]))]; sum > size {
			*largest, sum = *largest-1, sum-1
		} else {
			*largest, sum = *largest+size-sum, size
		}
	}
	var codes [len(t.states)]uint8
	var placed uint32
	for code, count := range t.count {
		t.widest[code] = t.log + 1 - uint8(bits.Len32(count))
		for t.first[code] = placed; placed < t.first[code]+count; placed++ {
			codes[placed*(size/2+size/8+3)%size] = uint8(code)
		}
	}
	next := t.first
	for state, code := range codes[:size] {
		t.states[next[code]] = size + uint32(state)
		next[code]++
	}
	t.state = t.states[t.first[fields[n-1][column].code]]
}

// describe writes the number of states of each code.
func (t *fseTable) describe(out *bitWriter) {
	out.add(uint32(t.log-5), 4)
	for code, left := 0, uint32(1)<<t.log; left > 0; code++ {
		value, width := t.count[code]+1, uint8(bits.Len32(left+1))
		switch unused := 1<<width - 2 - left; {
		case value < unused:
			width--
		case value >= 1<<(width-1):
			value += unused
		}
		out.add(value, width)
		for more := uint32(3); more == 3 && t.count[code] == 0; { // further codes without states, up to 3 at a time
			for more = 0; more < 3 && t.count[code+1] == 0; more++ {
				code++
			}
			out.add(more, 2)
		}
		out.flush()
		left -= t.count[code]
	}
	out.pad()
}

// encode moves to a state of code, and returns the bits that lead the decoder back.
func (t *fseTable) encode(code uint8) (value uint32, width uint8) {
	value, count := t.state, t.count[code]
	width = t.widest[code]
	width -= uint8((value - count<<(width&31)) >> 31) // 1 less if the difference is negative
	t.state = t.states[t.first[code]+value>>(width&31)-count]
	return value, width
}

// bitWriter appends bits, lowest first. At most 56 may be added between two calls of flush.
type bitWriter struct {
	b       []byte
	pending uint64
	n       uint8
}

func (w *bitWriter) add(value uint32, width uint8) {
	w.pending |= uint64(value) & (1<<(width&63) - 1) << (w.n & 63)
	w.n += width
}

func (w *bitWriter) flush() {
	w.b = binary.LittleEndian.AppendUint64(w.b, w.pending)[:len(w.b)+int(w.n/8)]
	w.pending, w.n = w.pending>>(w.n&56), w.n%8
}

func (w *bitWriter) pad() {
	w.n = (w.n + 7) &^ 7
	w.flush()
}
