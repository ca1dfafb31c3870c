// Package idmap provides a compact map keyed by chunk id.
package idmap

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"math/rand/v2"

	"loggia/transfer/chunk"
)

// Map is a hash map keyed by chunk id. It takes half the time and memory of a built-in map, because ids are already
// hashes and entries do not move when it grows. The zero value is an empty map. Concurrent reads are safe if there are
// no writes.
//
// It is a table of slots with linear probing (Knuth, The Art of Computer Programming 3, 6.4, algorithms L and R). The
// slots refer to entries that are allocated in blocks.
type Map[V any] struct {
	slots  []uint64   // hash<<32 | 1-based entry number, or 0 if free; the length is 0 or a power of two
	first  []entry[V] // the entries with the lowest numbers
	blocks [][]entry[V]
	used   uint32   // entry numbers allocated so far
	free   []uint32 // numbers of deleted entries, for reuse
}

type entry[V any] struct {
	key   chunk.ID
	value V
}

// A map starts with minSlots slots and the entries to fill them. Further entries are allocated blockLength at a time.
const (
	minSlots    = 16
	blockBits   = 9
	blockLength = 1 << blockBits
)

// mixer randomizes the slot order. An attacker can search for content whose ids share a prefix, but cannot predict
// which ids collide here.
var mixer = rand.Uint64() | 1

func hash(d *chunk.ID) uint64 { return binary.LittleEndian.Uint64(d[:]) * mixer >> 32 }

// Make returns a map with room for n entries.
func Make[V any](n int) *Map[V] {
	m := &Map[V]{}
	if n > 0 {
		m.slots = make([]uint64, max(minSlots, 1<<bits.Len(uint(n+n/3))))
		m.first = make([]entry[V], n)
	}
	return m
}

func (m *Map[V]) Len() int { return int(m.used) - len(m.free) }

func (m *Map[V]) at(number uint32) *entry[V] {
	i := int(number - 1)
	if i < len(m.first) {
		return &m.first[i]
	}
	i -= len(m.first)
	return &m.blocks[i>>blockBits][i&(blockLength-1)]
}

// home returns the first slot to probe for a hash.
func (m *Map[V]) home(h uint64) int { return int(h >> (32 - bits.TrailingZeros(uint(len(m.slots))))) }

// find returns the slot of an id, or the free slot where it belongs. m.slots must not be empty.
func (m *Map[V]) find(key *chunk.ID, h uint64) (slot int, e *entry[V]) {
	mask := len(m.slots) - 1
	for i := m.home(h); ; i = (i + 1) & mask {
		s := m.slots[i]
		if s == 0 {
			return i, nil
		}
		if s>>32 == h {
			if e := m.at(uint32(s)); e.key == *key {
				return i, e
			}
		}
	}
}

// Find returns a pointer to an id's value, or nil if there is none. The pointer is valid until the entry is deleted or
// the map is cleared.
func (m *Map[V]) Find(key chunk.ID) *V {
	if m.slots == nil {
		return nil
	}
	if _, e := m.find(&key, hash(&key)); e != nil {
		return &e.value
	}
	return nil
}

func (m *Map[V]) Get(key chunk.ID) (value V, ok bool) {
	if v := m.Find(key); v != nil {
		return *v, true
	}
	return value, false
}

func (m *Map[V]) Has(key chunk.ID) bool { return m.Find(key) != nil }

func (m *Map[V]) Set(key chunk.ID, value V) { *m.Place(key) = value }

// Place returns a pointer to an id's value, and inserts the zero value if there is none. The pointer is valid until the
// entry is deleted or the map is cleared.
func (m *Map[V]) Place(key chunk.ID) *V {
	if m.full() {
		m.grow()
	}
	h := hash(&key)
	slot, e := m.find(&key, h)
	if e == nil {
		n := m.allocEntry()
		e = m.at(n)
		e.key = key
		m.slots[slot] = h<<32 | uint64(n)
	}
	return &e.value
}

func (m *Map[V]) allocEntry() uint32 {
	if n := len(m.free); n > 0 {
		number := m.free[n-1]
		m.free = m.free[:n-1]
		return number
	}
	if int(m.used) == len(m.first)+len(m.blocks)<<blockBits {
		m.blocks = append(m.blocks, make([]entry[V], blockLength))
	}
	m.used++
	return m.used
}

// full reports whether one more entry would leave less than a quarter of the slots free.
func (m *Map[V]) full() bool { return 4*(m.Len()+1) > 3*len(m.slots) }

// grow doubles the number of slots. The entries do not move.
func (m *Map[V]) grow() {
	if m.used == 0 && m.first == nil {
		m.first = make([]entry[V], minSlots*3/4)
	}
	old := m.slots
	m.slots = make([]uint64, max(minSlots, 2*len(old)))
	mask := len(m.slots) - 1
	for _, s := range old {
		if s == 0 {
			continue
		}
		i := m.home(s >> 32)
		for m.slots[i] != 0 {
			i = (i + 1) & mask
		}
		m.slots[i] = s
	}
}

// Delete removes the entry of an id, if there is one.
func (m *Map[V]) Delete(key chunk.ID) {
	if m.slots == nil {
		return
	}
	slot, e := m.find(&key, hash(&key))
	if e == nil {
		return
	}
	*e = entry[V]{}
	m.free = append(m.free, uint32(m.slots[slot]))
	m.close(slot)
}

// close frees a slot, and shifts back the later slots that probing could otherwise no longer reach.
func (m *Map[V]) close(gap int) {
	mask := len(m.slots) - 1
	for i := (gap + 1) & mask; m.slots[i] != 0; i = (i + 1) & mask {
		if home := m.home(m.slots[i] >> 32); (i-home)&mask >= (i-gap)&mask {
			m.slots[gap] = m.slots[i]
			gap = i
		}
	}
	m.slots[gap] = 0
}

// Clear removes all entries and keeps the memory.
func (m *Map[V]) Clear() {
	clear(m.slots)
	clear(m.first)
	for _, b := range m.blocks {
		clear(b)
	}
	m.used = 0
	m.free = m.free[:0]
}

// All iterates over the entries in no particular order. The map must not be modified during the iteration.
func (m *Map[V]) All() iter.Seq2[chunk.ID, V] {
	return func(yield func(chunk.ID, V) bool) {
		for _, s := range m.slots {
			if s == 0 {
				continue
			}
			if e := m.at(uint32(s)); !yield(e.key, e.value) {
				return
			}
		}
	}
}
