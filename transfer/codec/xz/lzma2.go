package xz

import (
	"encoding/binary"
	"io"
)

// Maximum sizes of an LZMA2 chunk, in bytes.
const (
	maxChunk  = 2 << 20  // uncompressed
	maxPacked = 64 << 10 // compressed, or stored without compression
)

// lzma2 decompresses the chunks of a block in sequence. Its window holds the match history and the unread output.
type lzma2 struct {
	in     io.Reader
	dict   int    // maximum match distance
	window []byte // grows with the output, up to windowLimit
	taken  int    // bytes of window that the caller has read
	lzma   lzma
	packed [maxPacked]byte

	needDict, needProps bool
}

// start resets the decoder for a new block.
func (d *lzma2) start(in io.Reader, dict int) {
	d.in = in
	d.dict = dict
	d.window = d.window[:0]
	d.taken = 0
	d.needDict = true
	d.needProps = true
}

// read returns the next decompressed bytes, which are valid until the next call, or io.EOF after the last chunk.
func (d *lzma2) read() ([]byte, error) {
	if d.taken == len(d.window) {
		if err := d.chunk(); err != nil {
			return nil, err
		}
	}
	out := d.window[d.taken:]
	d.taken = len(d.window)
	return out, nil
}

// chunk decodes the next chunk into the window. All earlier output must have been read.
func (d *lzma2) chunk() error {
	var h [6]byte
	if _, err := io.ReadFull(d.in, h[:1]); err != nil {
		return noEOF(err)
	}
	control := h[0]
	switch {
	case control == 0:
		return io.EOF
	case control > 2 && control < 0x80:
		return corrupt("chunk of kind %#02x", control)
	case control == 1 || control >= 0xe0:
		d.needDict = false
		d.needProps = true
		d.window = d.window[:0]
		d.taken = 0
	case d.needDict:
		return corrupt("first chunk keeps a dictionary")
	}
	if control < 0x80 {
		return d.plain(h[:2])
	}
	return d.compressed(control, h[:])
}

// plain reads an uncompressed chunk.
func (d *lzma2) plain(h []byte) error {
	if _, err := io.ReadFull(d.in, h[:2]); err != nil {
		return noEOF(err)
	}
	n := int(binary.BigEndian.Uint16(h)) + 1
	at := d.extend(n)
	_, err := io.ReadFull(d.in, d.window[at:])
	return noEOF(err)
}

func (d *lzma2) compressed(control byte, h []byte) error {
	length := 4
	if control >= 0xc0 {
		length = 5
	}
	if _, err := io.ReadFull(d.in, h[:length]); err != nil {
		return noEOF(err)
	}
	n, size := compressedSizes(control, h)
	packed := d.packed[:size]

	switch {
	case control >= 0xc0:
		if !d.lzma.setProperties(h[4]) {
			return corrupt("properties %#02x", h[4])
		}
		d.needProps = false
	case d.needProps:
		return corrupt("first compressed chunk keeps properties")
	}
	if control >= 0xa0 {
		d.lzma.reset()
	}

	if _, err := io.ReadFull(d.in, packed); err != nil {
		return noEOF(err)
	}
	at := d.extend(n)
	if !d.lzma.decode(d.window, at, d.dict, packed) {
		return corrupt("chunk of %d bytes", len(packed))
	}
	return nil
}

// compressedSizes decodes the sizes in the header of a compressed chunk.
func compressedSizes(control byte, h []byte) (plain, packed int) {
	return int(control&0x1f)<<16 + int(binary.BigEndian.Uint16(h)) + 1, int(binary.BigEndian.Uint16(h[2:])) + 1
}

// windowLimit returns the largest window for a dictionary, in bytes.
func windowLimit(dict int) int { return dict + max(dict/2, 2*maxChunk) }

// extend grows the window by n bytes and returns their offset. It discards bytes that no match can reach, in multiples
// of 16, because the model depends on the low four bits of a position.
func (d *lzma2) extend(n int) int {
	limit := windowLimit(d.dict)
	if len(d.window)+n > limit {
		keep := min(d.dict+posStates, len(d.window))
		gone := (len(d.window) - keep) &^ (posStates - 1)
		d.window = d.window[:copy(d.window, d.window[gone:])]
	}
	at := len(d.window)
	if need := at + n; need > cap(d.window) {
		size := 2 * cap(d.window)
		if size > limit/4 { // doubling all the way would leave as much garbage as the window itself
			size = limit
		}
		grown := make([]byte, at, max(need, size))
		copy(grown, d.window)
		d.window = grown
	}
	d.window = d.window[:at+n]
	d.taken = at
	return at
}

func noEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
