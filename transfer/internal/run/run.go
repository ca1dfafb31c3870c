// Package run reads and writes sorted runs: immutable local files that map 48 bits of a chunk id to the index segments
// that may list the chunk. A run is only a cache, so every read is verified and a release may change the format.
//
// docs/reference/formats/repository.md specifies the format.
package run

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/internal/idfilter"
)

// MaxSegments limits the segments that one run covers.
const MaxSegments = 1 << numberBits

const (
	magic   = "LgRn"
	version = 1

	numberBits   = 16
	entrySize    = 8
	blockSize    = 4096
	blockEntries = blockSize/entrySize - 1 // the last 8 bytes hold the checksum
	segmentSize  = digest.Size + 4
	footerSize   = 28
)

// ErrDamaged means that a run is incomplete, corrupt or in another format.
var ErrDamaged = errors.New("sorted run is damaged")

var (
	le         = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	blocks     = sync.Pool{New: func() any { return new([blockSize]byte) }}
)

// Entry holds the first 48 bits of a chunk id, followed by the number of a segment in its run.
type Entry uint64

// EntryOf returns the entry of a chunk in the segment with that number.
func EntryOf(id chunk.ID, segment int) Entry {
	return Entry(binary.BigEndian.Uint64(id[:])).in(segment)
}

func (e Entry) in(segment int) Entry { return e&^(MaxSegments-1) | Entry(segment) }

func (e Entry) segment() int { return int(e & (MaxSegments - 1)) }

// Segment is an index segment that a run covers. The run has an entry for each of its chunks.
type Segment struct {
	ID     digest.Digest
	Chunks uint32
}

// Size returns an upper bound for the bytes of a run.
func Size(segments int, entries int64) int64 {
	return blocksFor(entries)*(blockSize+entrySize) + int64(segments)*segmentSize + footerSize
}

func blocksFor(entries int64) int64 { return (entries + blockEntries - 1) / blockEntries }

// blockChecksum also depends on the run and the block's number, so it detects a block that is intact but misplaced.
func blockChecksum(block []byte, salt uint32, number int) uint64 {
	return uint64(salt+uint32(number))<<32 | uint64(crc32.Checksum(block[:blockEntries*entrySize], castagnoli))
}

// Run is an open run. It keeps 8 bytes in memory for each 511 entries, and a small one may also keep a filter. It is safe
// for concurrent use.
type Run struct {
	r        io.ReaderAt
	salt     uint32
	entries  int64
	segments []Segment
	firsts   []Entry // of each block

	lookups atomic.Int64 // until there is a filter
	filter  atomic.Pointer[idfilter.Filter]
}

// Open reads and verifies the trailer of a run of size bytes. Blocks are verified whenever they are read.
func Open(r io.ReaderAt, size int64) (*Run, error) {
	if size < footerSize {
		return nil, fmt.Errorf("%w: %d bytes", ErrDamaged, size)
	}
	footer := make([]byte, footerSize)
	if err := readAt(r, footer, size-footerSize); err != nil {
		return nil, err
	}
	if string(footer[:4]) != magic || le.Uint32(footer[4:]) != version {
		return nil, fmt.Errorf("%w: unknown format", ErrDamaged)
	}
	segments, entries := le.Uint32(footer[12:]), le.Uint64(footer[16:])
	if segments > MaxSegments || entries > uint64(size) || Size(int(segments), int64(entries)) != size {
		return nil, fmt.Errorf("%w: %d bytes with %d segments and %d entries", ErrDamaged, size, segments, entries)
	}

	count := blocksFor(int64(entries))
	trailer := make([]byte, size-count*blockSize)
	if err := readAt(r, trailer, count*blockSize); err != nil {
		return nil, err
	}
	if end := len(trailer) - 4; crc32.Checksum(trailer[:end], castagnoli) != le.Uint32(trailer[end:]) {
		return nil, fmt.Errorf("%w: checksum of the trailer", ErrDamaged)
	}

	run := &Run{r: r, salt: le.Uint32(footer[8:]), entries: int64(entries)}
	run.segments = make([]Segment, segments)
	for i := range run.segments {
		run.segments[i] = Segment{ID: digest.Digest(trailer[:digest.Size]), Chunks: le.Uint32(trailer[digest.Size:])}
		trailer = trailer[segmentSize:]
	}
	run.firsts = make([]Entry, count)
	for i := range run.firsts {
		run.firsts[i] = entryAt(trailer, i)
	}
	return run, nil
}

// Segments returns the covered segments by their numbers. The caller must not modify the result.
func (r *Run) Segments() []Segment { return r.segments }

// Lookup appends the numbers of the segments that may list a chunk. The other covered segments do not list it.
// It nearly always reads one block, or none.
func (r *Run) Lookup(id chunk.ID, numbers []int) ([]int, error) {
	low, high := EntryOf(id, 0), EntryOf(id, MaxSegments-1)
	if absent, err := r.excludes(low); absent || err != nil {
		return numbers, err
	}
	at := r.blockOf(low)
	buf := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(buf)
	for ; at < len(r.firsts) && r.firsts[at] <= high; at++ {
		block, err := r.readBlock(buf, at)
		if err != nil {
			return nil, err
		}
		for i := search(block, low); i < len(block)/entrySize && entryAt(block, i) <= high; i++ {
			n := entryAt(block, i).segment()
			if n >= len(r.segments) {
				return nil, fmt.Errorf("%w: segment %d of %d", ErrDamaged, n, len(r.segments))
			}
			numbers = append(numbers, n)
		}
	}
	return numbers, nil
}

// blockOf returns the number of the first block that may have an entry.
func (r *Run) blockOf(e Entry) int {
	at, exact := slices.BinarySearch(r.firsts, e)
	if !exact && at > 0 {
		at--
	}
	return at
}

// Blocks returns the offsets and the length of the blocks with which lookups of ids begin.
func (r *Run) Blocks(ids []chunk.ID) (offsets []int64, length int64) {
	offsets = make([]int64, len(ids))
	for i, id := range ids {
		offsets[i] = int64(r.blockOf(EntryOf(id, 0))) * blockSize
	}
	return offsets, blockSize
}

// readBlock returns the verified entries of a block, in buf.
func (r *Run) readBlock(buf *[blockSize]byte, number int) ([]byte, error) {
	if err := readAt(r.r, buf[:], int64(number)*blockSize); err != nil {
		return nil, err
	}
	return r.verify(buf[:], number)
}

// verify returns the entries of the block with that number, without the padding of the last one.
func (r *Run) verify(block []byte, number int) ([]byte, error) {
	if le.Uint64(block[blockEntries*entrySize:]) != blockChecksum(block, r.salt, number) {
		return nil, fmt.Errorf("%w: checksum of block %d", ErrDamaged, number)
	}
	return block[:min(blockEntries, r.entries-int64(number)*blockEntries)*entrySize], nil
}

func entryAt(b []byte, i int) Entry { return Entry(le.Uint64(b[i*entrySize:])) }

// search returns the position of the first entry that is at least e.
func search(block []byte, e Entry) int {
	low, high := 0, len(block)/entrySize
	for low < high {
		if middle := (low + high) / 2; entryAt(block, middle) < e {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

func readAt(r io.ReaderAt, b []byte, off int64) error {
	n, err := r.ReadAt(b, off)
	switch {
	case n == len(b):
		return nil
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%w: it ends at %d", ErrDamaged, off+int64(n))
	}
	return fmt.Errorf("read sorted run: %w", err)
}
