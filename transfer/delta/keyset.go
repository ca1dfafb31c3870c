package delta

import (
	"encoding/binary"
	"math/rand/v2"

	"loggia/transfer/chunk"
)

// key abbreviates a chunk id, and is never 0. A collision only loses a candidate.
type key uint32

func keyOf(ref chunk.Ref) key { return max(key(binary.LittleEndian.Uint32(ref.ID[:])), 1) }

// keySet is a hash table of a fixed capacity. It takes 5 bytes for a key, which is less than half of what a map takes.
type keySet []key

func newKeySet(capacity int) keySet { return make(keySet, capacity+capacity/4+1) }

// slot returns the position that holds k, or else the free one where it belongs.
func (s keySet) slot(k key) int {
	i := int(uint64(k*multiplier) * uint64(len(s)) >> 32)
	for s[i] != k && s[i] != 0 {
		i++
		if i == len(s) {
			i = 0
		}
	}
	return i
}

// multiplier keeps a publisher from crafting chunks that crowd one part of a table. No result depends on its value.
var multiplier = key(rand.Uint32() | 1)

func (s keySet) has(k key) bool { return s[s.slot(k)] == k }

// add reports whether k is new.
func (s keySet) add(k key) bool {
	i := s.slot(k)
	isNew := s[i] == 0
	s[i] = k
	return isNew
}
