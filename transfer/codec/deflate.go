package codec

import (
	"io"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/zlib"
)

// zlibLevel keeps the VMDK of a Debian disk within 4% of its size with the standard library's default level.
const zlibLevel = 5

// Deflate implements diskformat.Deflate. Its readers decompress on demand, so the caller limits their output.
type Deflate struct{}

// NewReader returns a reader of a raw deflate stream.
func (Deflate) NewReader(r io.Reader) io.ReadCloser { return flate.NewReader(r) }

// NewZlibReader returns a reader of a zlib stream, which verifies the checksum before it returns io.EOF.
func (Deflate) NewZlibReader(r io.Reader) (io.ReadCloser, error) { return zlib.NewReader(r) }

// NewZlibWriter returns a writer that has no destination until Reset is called.
func (Deflate) NewZlibWriter() interface {
	io.WriteCloser
	Reset(w io.Writer)
} {
	w, _ := zlib.NewWriterLevel(nil, zlibLevel) // fails only for an unknown level
	return w
}
