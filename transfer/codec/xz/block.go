package xz

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"loggia/transfer/codec"
)

// errIndex means that the stream's index follows instead of another block.
var errIndex = errors.New("index")

// lzma2Filter is the only supported filter. The filters for machine code are not used for disks.
const lzma2Filter = 0x21

// block holds a block's header and its decoding progress.
type block struct {
	header int64 // header size in bytes
	start  int64 // file offset of the compressed data
	packed int64 // compressed size; if the header omits it, negative until the block has ended
	plain  int64 // uncompressed size; negative if the header omits it
	dict   int   // dictionary size in bytes

	got   int64
	check byte      // checksum type
	sum   io.Writer // nil without a check
}

// read returns the next output of dec, which reads from in. At the block's end, it verifies the block and returns io.EOF.
func (b *block) read(dec *lzma2, in *counted) ([]byte, error) {
	p, err := dec.read()
	if err == io.EOF {
		return nil, cmp.Or(b.end(in), io.EOF)
	}
	if err == nil {
		err = b.addOutput(p)
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// end reads the padding and the checksum that follow a block's data.
func (b *block) end(in *counted) error {
	packed := in.n - b.start
	if b.packed >= 0 && b.packed != packed || b.plain >= 0 && b.plain != b.got {
		return corrupt("block of %d bytes, %d compressed: its header says %d, %d", b.got, packed, b.plain, b.packed)
	}
	b.packed = packed
	if err := readZeros(in, -packed&3); err != nil {
		return err
	}
	want := make([]byte, checkLength(b.check))
	if _, err := io.ReadFull(in, want); err != nil {
		return noEOF(err)
	}
	if got := checkBytes(b.check, b.sum); string(got) != string(want) {
		return corrupt("check of a block: %x: must be %x", want, got)
	}
	return nil
}

// stored returns the size that the index must give for the block, if its chunks have packed bytes.
func (b *block) stored(packed int64) int64 { return b.header + packed + int64(checkLength(b.check)) }

// addOutput counts and checksums decompressed bytes.
func (b *block) addOutput(p []byte) error {
	b.got += int64(len(p))
	if b.plain >= 0 && b.got > b.plain {
		return corrupt("block decompresses to more than the %d bytes of its header", b.plain)
	}
	if b.sum != nil {
		_, _ = b.sum.Write(p) // never fails
	}
	return nil
}

// readBlockHeader reads a block header. If it finds the first byte of an index instead, it returns errIndex.
func readBlockHeader(in *counted, maxDict int) (*block, error) {
	h := make([]byte, 1, 1024)
	if _, err := io.ReadFull(in, h); err != nil {
		return nil, noEOF(err)
	}
	if h[0] == 0 {
		return nil, errIndex
	}
	h = h[:(int(h[0])+1)*4]
	if _, err := io.ReadFull(in, h[1:]); err != nil {
		return nil, noEOF(err)
	}
	end := len(h) - 4
	if crc32.ChecksumIEEE(h[:end]) != binary.LittleEndian.Uint32(h[end:]) {
		return nil, corrupt("checksum of a block's header")
	}
	b := &block{header: int64(len(h)), start: in.n, packed: -1, plain: -1}
	return b, b.decode(h[1], fields{b: h[2:end]}, maxDict)
}

// decode parses the header fields that follow the flags.
func (b *block) decode(flags byte, f fields, maxDict int) error {
	if flags&0x3c != 0 {
		return fmt.Errorf("%w: xz: block flags %#02x", codec.ErrFeature, flags)
	}
	if flags&0x40 != 0 {
		b.packed = f.number()
	}
	if flags&0x80 != 0 {
		b.plain = f.number()
	}

	id := f.number()
	length := f.number()
	switch {
	case f.bad:
		return corrupt("block's header is truncated")
	case flags&3 != 0 || id != lzma2Filter:
		return fmt.Errorf("%w: xz: %d filters, the first %#x: must be LZMA2 alone", codec.ErrFeature, flags&3+1, id)
	case length != 1 || len(f.b) < 1 || f.b[0] > 40:
		return corrupt("properties of LZMA2")
	}

	dict := dictSize(f.b[0])
	if dict > int64(maxDict) {
		return fmt.Errorf("%w: xz: dictionary of %d bytes: must be at most %d", codec.ErrMemory, dict, maxDict)
	}
	b.dict = int(dict)

	for _, c := range f.b[1:] {
		if c != 0 {
			return corrupt("padding of a block's header")
		}
	}
	return nil
}

// dictSize decodes the size of a dictionary: 2^n or 3*2^(n-1) bytes.
func dictSize(b byte) int64 {
	if b == 40 {
		return 1<<32 - 1
	}
	return (2 | int64(b)&1) << (b/2 + 11)
}

// fields reads the varints of a header.
type fields struct {
	b   []byte
	bad bool // a number was missing or malformed
}

// number reads a varint of at most 63 bits. If it is missing or malformed, number sets f.bad and returns -1.
func (f *fields) number() int64 {
	v, n := binary.Uvarint(f.b)
	if n <= 0 || n > 9 || v>>63 != 0 || n > 1 && f.b[n-1] == 0 {
		f.bad = true
		return -1
	}
	f.b = f.b[n:]
	return int64(v)
}
