package stream

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
)

// OpenWrt's fwtool appends blocks of metadata and signatures to an image. Each ends in a 16-byte
// trailer: the magic, a CRC, a type, and the length of the block including the trailer.
const (
	firmwareMagic   = "FWx0"
	firmwareTrailer = 16
	maxFirmware     = 1 << 20 // limit on the total bytes of all blocks
)

var errTrailingData = errors.New("unexpected data after the end of the gzip stream")

// gzipReader reads all members of a gzip file. Zero padding and firmware trailers may follow them.
// Anything else is an error, because it could be a damaged member.
type gzipReader struct {
	in     *bufio.Reader
	member gzip.Reader
	err    error
}

func newGzipReader(r io.Reader) (*gzipReader, error) {
	g := &gzipReader{in: bufio.NewReaderSize(r, 64<<10)}
	return g, g.startMember()
}

func (g *gzipReader) startMember() error {
	err := g.member.Reset(g.in)
	g.member.Multistream(false)
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (g *gzipReader) Read(p []byte) (n int, err error) {
	for n == 0 && g.err == nil && len(p) > 0 {
		n, g.err = g.member.Read(p)
		if g.err == io.EOF {
			g.err = g.nextMember()
		}
	}
	return n, g.err
}

// nextMember starts the next gzip member. It returns io.EOF if only padding and firmware trailers remain.
func (g *gzipReader) nextMember() error {
	magic, err := g.in.Peek(2)
	if err != nil && err != io.EOF {
		return err
	}
	if string(magic) == "\x1f\x8b" {
		return g.startMember()
	}

	var padding int64
	for {
		b, err := g.in.Peek(g.in.Size())
		rest := bytes.TrimLeft(b, "\x00")
		if err != nil && (err != io.EOF || len(rest) == 0) {
			return err
		}
		n, _ := g.in.Discard(len(b) - len(rest)) // these bytes are buffered
		padding += int64(n)
		if len(rest) > 0 {
			break
		}
	}

	tail, err := io.ReadAll(io.LimitReader(g.in, maxFirmware+1))
	if err != nil {
		return err
	}
	if len(tail) > maxFirmware || !isFirmwareTail(tail, padding) {
		return errTrailingData
	}
	return io.EOF
}

// isFirmwareTail reports whether tail consists of fwtool blocks. The first block may start within the
// zero padding before tail, because a metadata block starts with zeros.
func isFirmwareTail(tail []byte, padding int64) bool {
	end := int64(len(tail))
	for end >= firmwareTrailer {
		trailer := tail[end-firmwareTrailer : end]
		length := int64(binary.BigEndian.Uint32(trailer[12:]))
		if string(trailer[:4]) != firmwareMagic || length < firmwareTrailer {
			return false
		}
		end -= length
	}
	return end <= 0 && -end <= padding
}
