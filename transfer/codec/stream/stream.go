// Package stream decompresses whole files: xz, gzip, zstd, bzip2 and lz4.
package stream

import (
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"loggia/transfer/codec"
	"loggia/transfer/codec/xz"
)

// Kind is a file compression format.
type Kind string

// The supported formats. None means that the file starts with no known signature.
const (
	None  Kind = ""
	XZ    Kind = "xz"
	Gzip  Kind = "gzip"
	Zstd  Kind = "zstd"
	Bzip2 Kind = "bzip2"
	LZ4   Kind = "lz4"
)

// Memory limits in bytes. They cover the tools' highest regular compression levels and, for zstd, everything that the
// tool decompresses without extra flags (--long=27).
const (
	maxDict   = 64 << 20
	maxWindow = 128 << 20
)

// Detect identifies the format by the signature at the start of a file.
func Detect(head []byte) Kind {
	switch {
	case bytes.HasPrefix(head, []byte(xz.Magic)):
		return XZ
	case len(head) >= 10 && head[0] == 0x1f && head[1] == 0x8b && head[2] == 8 && head[3]&0xe0 == 0: // deflate, no reserved flag
		return Gzip
	case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")):
		return Zstd
	case len(head) >= 12 && head[0]&0xf0 == 0x50 && string(head[1:4]) == "\x2a\x4d\x18": // a skippable frame, as parallel tools write
		return Zstd
	case len(head) >= 10 && string(head[:3]) == "BZh" && (string(head[4:10]) == "1AY&SY" || string(head[4:10]) == "\x17rE8P\x90"):
		return Bzip2 // a block or the end of the stream follows the header
	case bytes.HasPrefix(head, []byte("\x04\x22\x4d\x18")), bytes.HasPrefix(head, []byte("\x02\x21\x4c\x18")):
		return LZ4 // the frame format or the legacy format
	}
	return None
}

// Reader decompresses all members, streams or frames of a file. Trailing data is an error, except for zero padding, and
// firmware trailers after gzip. Errors are codec.ErrCorrupt, codec.ErrMemory, codec.ErrFeature, codec.ErrTruncated or a
// wrapped error from the underlying reader. It is not safe for concurrent use.
type Reader struct {
	r    io.Reader
	from *source
	zstd *zstd.Decoder // nil for other kinds, which need no Close
}

// NewReader returns a Reader that decompresses r, which must be at the start of a file of the given kind.
func NewReader(kind Kind, r io.Reader) (*Reader, error) {
	src := &source{r: r}
	out := &Reader{from: src}

	var err error
	switch kind {
	case XZ:
		out.r = xz.NewReader(src, maxDict)
	case Gzip:
		out.r, err = newGzipReader(src)
	case Bzip2:
		in := newPaddedInput(src)
		out.r = paddedReader{bzip2.NewReader(in), in, errBzip2Magic, 2}
	case LZ4:
		in := newPaddedInput(src)
		out.r = paddedReader{lz4.NewReader(in), in, lz4.ErrInvalidFrame, 4}
	case Zstd:
		var dec *zstd.Decoder
		in := newPaddedInput(src)
		dec, err = zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow))
		if err == nil {
			out.r = paddedReader{dec, in, zstd.ErrMagicMismatch, 4}
			out.zstd = dec
		}
	default:
		return nil, fmt.Errorf("unpack: unknown kind %q", kind)
	}

	if err != nil {
		return nil, out.classify(err)
	}
	return out, nil
}

func (r *Reader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	if err != nil && err != io.EOF {
		err = r.classify(err)
	}
	return n, err
}

// Parts decompresses the whole file instead of Read. It calls use for each part of the output, with its offset, and use must
// read the part to its end. The parts of an xz file are its blocks: see xz.Reader.Blocks. Other files have one part.
func (r *Reader) Parts(workers int, memory xz.Memory, use func(at int64, plain io.Reader) error) error {
	blocks, ok := r.r.(*xz.Reader)
	if !ok {
		return use(0, r)
	}
	err := blocks.Blocks(workers, memory, use)
	if err != nil && (errors.Is(err, r.from.err) || errors.Is(err, io.ErrUnexpectedEOF)) {
		return r.classify(err)
	}
	return err
}

// Close frees the Reader's memory. It does not close the underlying reader.
func (r *Reader) Close() error {
	if r.zstd != nil {
		r.zstd.Close()
	}
	return nil
}

// classify maps a decoder error to one of package codec. An error from the underlying reader takes precedence, since it
// caused the other.
func (r *Reader) classify(err error) error {
	switch {
	case r.from.err != nil:
		return fmt.Errorf("read compressed file: %w", r.from.err) // wrapped, because it may itself be io.ErrUnexpectedEOF
	case errors.Is(err, codec.ErrCorrupt) || errors.Is(err, codec.ErrMemory) || errors.Is(err, codec.ErrFeature):
		return err
	case errors.Is(err, io.ErrUnexpectedEOF) || err == io.EOF: // io.EOF occurs in the first header
		return codec.ErrTruncated
	case errors.Is(err, zstd.ErrWindowSizeExceeded):
		return fmt.Errorf("%w: zstd: window must be at most %d bytes; decompress it with zstd -d --long=31", codec.ErrMemory, maxWindow)
	case errors.Is(err, zstd.ErrUnknownDictionary):
		return fmt.Errorf("%w: zstd: the file needs an external dictionary", codec.ErrFeature)
	}
	return fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
}

// source keeps the first error other than io.EOF.
type source struct {
	r   io.Reader
	err error
}

func (s *source) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != nil && err != io.EOF && s.err == nil {
		s.err = err
	}
	return n, err
}
