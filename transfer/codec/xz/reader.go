// Package xz decompresses .xz files as a stream, in bounded memory.
package xz

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"
	"io"

	"loggia/transfer/codec"
)

// Magic is the signature at the start of every .xz file.
const Magic = "\xfd7zXZ\x00"

// Reader decompresses the streams of a file in sequence ("The .xz File Format", version 1.2.1). It verifies the
// checksums of all headers, blocks and indexes before it returns io.EOF.
type Reader struct {
	in      *counted
	maxDict int
	dec     lzma2
	left    []byte // unread output
	err     error  // returned by all later reads

	block   *block // nil between blocks
	check   byte   // checksum type of this stream's blocks
	records records
}

// NewReader returns a Reader that accepts dictionaries of up to maxDict bytes. It uses at most twice that plus 5 MiB.
// Read returns codec.ErrCorrupt, codec.ErrMemory, codec.ErrFeature, io.ErrUnexpectedEOF for a truncated file, or r's
// error.
func NewReader(r io.Reader, maxDict int) *Reader {
	return &Reader{in: &counted{r: bufio.NewReaderSize(r, 128<<10)}, maxDict: maxDict}
}

type counted struct {
	r io.Reader
	n int64
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}

func (r *Reader) Read(p []byte) (int, error) {
	for len(r.left) == 0 && r.err == nil && len(p) > 0 {
		r.err = r.next()
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	if len(r.left) > 0 || n > 0 {
		return n, nil
	}
	return 0, r.err
}

// next decodes more output into r.left, or advances to the next part of the file.
func (r *Reader) next() error {
	if r.block == nil {
		return r.nextBlock()
	}
	var err error
	r.left, err = r.block.read(&r.dec, r.in)
	if err != io.EOF {
		return err
	}
	r.records.add(r.block.stored(r.block.packed), r.block.got)
	r.block = nil
	return nil
}

// nextBlock begins the next block of this stream, or ends the stream and begins the next.
func (r *Reader) nextBlock() error {
	if !r.records.open {
		return r.startStream()
	}
	b, err := readBlockHeader(r.in, r.maxDict)
	if err == errIndex {
		return r.endStream()
	}
	if err != nil {
		return err
	}
	b.check = r.check
	b.sum = newSum(r.check)
	r.block = b
	r.dec.start(r.in, b.dict)
	return nil
}

// startStream reads a stream's header, after the zeros that may be between streams.
func (r *Reader) startStream() error {
	var h [12]byte
	for {
		if _, err := io.ReadFull(r.in, h[:4]); err != nil {
			if err == io.EOF && r.in.n > 0 {
				return io.EOF
			}
			return noEOF(err)
		}
		if r.in.n == 4 || [4]byte(h[:4]) != [4]byte{} {
			break
		}
	}

	if _, err := io.ReadFull(r.in, h[4:]); err != nil {
		return noEOF(err)
	}
	switch {
	case string(h[:6]) != Magic:
		return corrupt("no stream at offset %d: signature %x", r.in.n-12, h[:6])
	case crc32.ChecksumIEEE(h[6:8]) != binary.LittleEndian.Uint32(h[8:]):
		return corrupt("checksum of the stream's header")
	case h[6] != 0 || h[7]&0xf0 != 0:
		return fmt.Errorf("%w: xz: stream flags %#02x%02x", codec.ErrFeature, h[6], h[7])
	}

	r.check = h[7]
	if checkLength(r.check) < 0 {
		return fmt.Errorf("%w: xz: check %d: must be none, CRC32, CRC64 or SHA-256", codec.ErrFeature, r.check)
	}
	r.records = newRecords()
	return nil
}

// endStream reads the index, whose first byte has been read, and the footer.
func (r *Reader) endStream() error {
	size, err := r.records.readIndex(r.in)
	if err != nil {
		return err
	}
	var f [12]byte
	if _, err := io.ReadFull(r.in, f[:]); err != nil {
		return noEOF(err)
	}
	switch {
	case string(f[10:]) != "YZ":
		return corrupt("signature of the stream's footer %q", f[10:])
	case crc32.ChecksumIEEE(f[4:10]) != binary.LittleEndian.Uint32(f[:]):
		return corrupt("checksum of the stream's footer")
	case f[8] != 0 || f[9] != r.check:
		return corrupt("flags of the stream's footer differ from its header's")
	case int64(binary.LittleEndian.Uint32(f[4:]))*4+4 != size:
		return corrupt("backward size %d: index has %d bytes", binary.LittleEndian.Uint32(f[4:]), size)
	}
	r.records = records{}
	return nil
}

// Checksum types.
const (
	checkNone   = 0
	checkCRC32  = 1
	checkCRC64  = 4
	checkSHA256 = 10
)

func checkLength(kind byte) int {
	switch kind {
	case checkNone:
		return 0
	case checkCRC32:
		return 4
	case checkCRC64:
		return 8
	case checkSHA256:
		return sha256.Size
	}
	return -1
}

func newSum(kind byte) io.Writer {
	switch kind {
	case checkCRC32:
		return crc32.NewIEEE()
	case checkCRC64:
		return new(sparseCRC64)
	case checkSHA256:
		return sha256.New()
	}
	return nil
}

// checkBytes returns a checksum in the byte order of the file.
func checkBytes(kind byte, sum io.Writer) []byte {
	switch kind {
	case checkCRC32:
		return binary.LittleEndian.AppendUint32(nil, sum.(hash.Hash32).Sum32())
	case checkCRC64:
		return binary.LittleEndian.AppendUint64(nil, uint64(*sum.(*sparseCRC64)))
	case checkSHA256:
		return sum.(hash.Hash).Sum(nil)
	}
	return nil
}

// readZeros reads up to three bytes that must be zeros.
func readZeros(in io.Reader, n int64) error {
	var b [3]byte
	if _, err := io.ReadFull(in, b[:n]); err != nil {
		return noEOF(err)
	}
	if b != [3]byte{} {
		return corrupt("padding is not zeros")
	}
	return nil
}

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: xz: %s", codec.ErrCorrupt, fmt.Sprintf(format, args...))
}
