package localindex

import (
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"
)

// blockSize is how many bytes of a segment share a checksum. The checksums take 1.9 MB for each TB of unique data.
const blockSize = 4096

const maxRead = 64 * blockSize

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	readBuffers = sync.Pool{New: func() any { return new([]byte) }}
)

// checksums has the CRC-32C of each block of a segment, from the very bytes that matched the segment's id. A file can
// change at any time after that, and a wrong record would be merged into the store's index or decide a deletion.
type checksums struct {
	size   int64
	blocks []uint32
}

// Write appends bytes of the segment.
func (c *checksums) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		filled := int(c.size % blockSize)
		if filled == 0 {
			c.blocks = append(c.blocks, 0)
		}
		n := min(len(rest), blockSize-filled)
		last := &c.blocks[len(c.blocks)-1]
		*last = crc32.Update(*last, castagnoli, rest[:n])
		c.size += int64(n)
		rest = rest[n:]
	}
	return len(b), nil
}

// read fills b from a file of the segment, and verifies the blocks that it touches. The range must be within c.size.
func (c *checksums) read(file io.ReaderAt, b []byte, off int64) error {
	buf := readBuffers.Get().(*[]byte)
	defer readBuffers.Put(buf)
	end := min(c.size, (off+int64(len(b))+blockSize-1)/blockSize*blockSize)
	for len(b) > 0 {
		number := off / blockSize
		start := number * blockSize
		length := int(min(end-start, maxRead))
		*buf = slices.Grow((*buf)[:0], length)
		blocks := (*buf)[:length]
		if _, err := file.ReadAt(blocks, start); err != nil {
			return err
		}
		for block := range slices.Chunk(blocks, blockSize) {
			if crc32.Checksum(block, castagnoli) != c.blocks[number] {
				return fmt.Errorf("block %d of its file has changed", number)
			}
			number++
		}
		n := copy(b, blocks[off-start:])
		b = b[n:]
		off += int64(n)
	}
	return nil
}
