package codec

import (
	"encoding/binary"
	"math/bits"
)

const (
	longHashBits  = 17
	shortHashBits = 15
	// dictionaryStep is the distance between the hashed positions of a dictionary. It is odd, so that the fields of aligned
	// records are all sampled.
	dictionaryStep = 7
	// skipBits makes the search take a longer step after every 32 bytes without a match.
	skipBits = 5
)

// sequence is literal bytes followed by a match.
type sequence struct{ literals, length, offset int }

// matcher finds repetitions in a dictionary that is followed by the input. Its tables map the hashes of 8 and of 5 bytes
// to their last position.
type matcher struct {
	data  []byte
	long  [1 << longHashBits]uint32
	short [1 << shortHashBits]uint32
}

func hashLong(v uint64) uint64  { return v * 0x9e3779b97f4a7c15 >> (64 - longHashBits) }
func hashShort(v uint64) uint64 { return v << 24 * 0x9e3779b97f4a7c15 >> (64 - shortHashBits) }

func load(b []byte, i int) uint64 { return binary.LittleEndian.Uint64(b[i : i+8]) }

func (m *matcher) reset(dictionary, src []byte) {
	m.data = append(append(m.data[:0], dictionary...), src...)
	clear(m.long[:])
	clear(m.short[:])
	for i := 0; i+8 <= len(dictionary); i += dictionaryStep {
		m.long[hashLong(load(dictionary, i))] = uint32(i)
	}
}

// find appends the sequences of data[start:end] to found. The bytes after the last one are literals.
func (m *matcher) find(found []sequence, start, end int) []sequence {
	data, offset := m.data[:end], 0
	for at := start; at+9 <= end; {
		v := load(data, at)
		l, s := hashLong(v), hashShort(v)
		long, short := int(m.long[l]), int(m.short[s])
		m.long[l], m.short[s] = uint32(at), uint32(at)
		switch {
		case offset > 0 && uint32(load(data, at+1-offset)) == uint32(v>>8):
			at++
		case load(data, long) == v:
			offset = at - long
		case uint32(load(data, short)) == uint32(v):
			offset = at - short
			next := load(data, at+1) // prefer a long match that starts 1 byte later
			if long = int(m.long[hashLong(next)]); load(data, long) == next {
				at++
				offset = at - long
			}
		default:
			at += 1 + (at-start)>>skipBits
			continue
		}
		to := at + commonPrefix(data[at:], data[at-offset:])
		found = appendMatch(found, data, start, at, to, offset)
		if to+8 <= end {
			a, b := load(data, at+1), load(data, to-2)
			m.long[hashLong(a)], m.short[hashShort(a)] = uint32(at+1), uint32(at+1)
			m.long[hashLong(b)], m.short[hashShort(b>>8)] = uint32(to-2), uint32(to-1)
		}
		at, start = to, to
	}
	return found
}

// appendMatch appends the match data[from:to], whose literals begin at start. A match in the dictionary is usually found
// late, so it is extended backwards, and replaces the sequences that it then covers.
func appendMatch(found []sequence, data []byte, start, from, to, offset int) []sequence {
	for {
		for from > start && from > offset && data[from-1] == data[from-1-offset] {
			from--
		}
		if from > start || len(found) == 0 {
			break
		}
		last := found[len(found)-1]
		earlier := from - last.length
		if earlier < offset || commonPrefix(data[earlier:from], data[earlier-offset:]) < last.length {
			break
		}
		start, from, found = earlier-last.literals, earlier, found[:len(found)-1]
	}
	return append(found, sequence{from - start, to - from, offset})
}

// commonPrefix returns how many bytes at the start of a equal those of b, which is at least as long.
func commonPrefix(a, b []byte) (n int) {
	for ; n+8 <= len(a); n += 8 {
		if x := load(a, n) ^ load(b, n); x != 0 {
			return n + bits.TrailingZeros64(x)/8
		}
	}
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return n
}
