// Package idfilter provides a Bloom filter of chunk ids, with which a scan of the index avoids a lookup for each chunk.
package idfilter

import (
	"encoding/binary"

	"loggia/transfer/chunk"
)

// Filter takes 2 bytes for each id, and at most 256 MiB. Below that size, it wrongly accepts about 0.5% of the other ids.
type Filter []uint64

const (
	idsPerWord = 4
	maxWords   = 256 << 20 / 8
)

// New returns an empty filter for a number of ids.
func New(ids int) Filter { return make(Filter, min(1+ids/idsPerWord, maxWords)) }

// slot returns the word and the bits of an id. Ids are digests, so they need no further hash.
func (f Filter) slot(id chunk.ID) (*uint64, uint64) {
	word := binary.LittleEndian.Uint64(id[:]) % uint64(len(f))
	return &f[word], 1<<(id[8]%64) | 1<<(id[9]%64) | 1<<(id[10]%64) | 1<<(id[11]%64) | 1<<(id[12]%64)
}

// Add makes MayHave true for an id.
func (f Filter) Add(id chunk.ID) {
	word, bits := f.slot(id)
	*word |= bits
}

// MayHave returns false only for an id that was not added.
func (f Filter) MayHave(id chunk.ID) bool {
	word, bits := f.slot(id)
	return *word&bits == bits
}
