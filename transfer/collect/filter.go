package collect

import (
	"encoding/binary"

	"loggia/transfer/chunk"
)

// idFilter is a Bloom filter of chunk ids. It wrongly accepts about 0.5% of the other ids, and more if it has reached
// maxFilterWords.
type idFilter []uint64

const (
	filterIDsPerWord = 4
	maxFilterWords   = 256 << 20 / 8
)

func newIDFilter(ids int) idFilter {
	return make(idFilter, min(1+ids/filterIDsPerWord, maxFilterWords))
}

// slot returns the word and the bits of an id. Ids are digests, so they need no further hash.
func (f idFilter) slot(id chunk.ID) (*uint64, uint64) {
	word := binary.LittleEndian.Uint64(id[:]) % uint64(len(f))
	return &f[word], 1<<(id[8]%64) | 1<<(id[9]%64) | 1<<(id[10]%64) | 1<<(id[11]%64) | 1<<(id[12]%64)
}

func (f idFilter) add(id chunk.ID) {
	word, bits := f.slot(id)
	*word |= bits
}

func (f idFilter) mayHave(id chunk.ID) bool {
	word, bits := f.slot(id)
	return *word&bits == bits
}
