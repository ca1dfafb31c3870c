package xz

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"io"
)

// records verifies a stream's index against the blocks that were read. It compares hashes of their sizes, so its memory
// does not grow with the number of blocks.
type records struct {
	open bool // a stream has begun
	n    int64
	sum  hash.Hash
}

func newRecords() records { return records{open: true, sum: sha256.New()} }

// add records a block's stored size, without padding, and its uncompressed size.
func (r *records) add(stored, plain int64) {
	r.n++
	addRecord(r.sum, stored, plain)
}

func addRecord(h hash.Hash, stored, plain int64) {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], uint64(stored))
	binary.LittleEndian.PutUint64(b[8:], uint64(plain))
	h.Write(b[:])
}

// readIndex reads and checks an index whose first byte was already read, and returns its length.
func (r *records) readIndex(in *counted) (int64, error) {
	start := in.n - 1
	x := &indexReader{in: in, crc: crc32.NewIEEE()}
	x.crc.Write([]byte{0})
	if n := x.number(); x.err == nil && n != r.n {
		return 0, corrupt("index of %d blocks: there were %d", n, r.n)
	}

	sum := sha256.New()
	for i := int64(0); i < r.n && x.err == nil; i++ {
		addRecord(sum, x.number(), x.number())
	}
	for x.err == nil && (in.n-start)&3 != 0 {
		if x.byte() != 0 {
			return 0, corrupt("padding of the index")
		}
	}

	if x.err != nil {
		return 0, x.err
	}
	if [sha256.Size]byte(sum.Sum(nil)) != [sha256.Size]byte(r.sum.Sum(nil)) {
		return 0, corrupt("index does not match the block sizes")
	}

	var want [4]byte
	if _, err := io.ReadFull(in, want[:]); err != nil {
		return 0, noEOF(err)
	}
	if x.crc.Sum32() != binary.LittleEndian.Uint32(want[:]) {
		return 0, corrupt("checksum of the index")
	}
	return in.n - start, nil
}

// indexReader reads the bytes of an index and keeps the first error.
type indexReader struct {
	in  io.Reader
	crc hash.Hash32
	err error
}

func (x *indexReader) byte() byte {
	var b [1]byte
	if x.err == nil {
		if _, err := io.ReadFull(x.in, b[:]); err != nil {
			x.err = noEOF(err)
		}
		x.crc.Write(b[:])
	}
	return b[0]
}

func (x *indexReader) number() int64 {
	var b []byte
	for len(b) < 9 && x.err == nil {
		b = append(b, x.byte())
		if b[len(b)-1] < 0x80 {
			break
		}
	}
	f := fields{b: b}
	v := f.number()
	if f.bad && x.err == nil {
		x.err = corrupt("number in the index")
	}
	return v
}
