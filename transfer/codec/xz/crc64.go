package xz

import (
	"bytes"
	"hash/crc64"
	"slices"
	"sync"
)

var (
	crc64Table = crc64.MakeTable(crc64.ECMA)
	zeroPage   [4 << 10]byte
)

// afterZeroPage holds the register of a CRC-64 after a page of zeros, for each single bit that was set before it. A CRC is
// linear, so the result for any register is the XOR of those for its bits.
var afterZeroPage = sync.OnceValue(func() *[64]uint64 {
	var after [64]uint64
	for bit := range after {
		after[bit] = ^crc64.Update(^(uint64(1) << bit), crc64Table, zeroPage[:])
	}
	return &after
})

// sparseCRC64 is a CRC-64 that passes a page of zeros in one step, because most of a disk is zeros.
type sparseCRC64 uint64

func (c *sparseCRC64) Write(p []byte) (int, error) {
	crc := uint64(*c)
	for page := range slices.Chunk(p, len(zeroPage)) {
		if !bytes.Equal(page, zeroPage[:]) {
			crc = crc64.Update(crc, crc64Table, page)
			continue
		}
		var register uint64
		for bit, after := range afterZeroPage() {
			register ^= after & -(^crc >> bit & 1)
		}
		crc = ^register
	}
	*c = sparseCRC64(crc)
	return len(p), nil
}
