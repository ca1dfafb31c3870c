package diskformat

import (
	"compress/flate"
	"compress/zlib"
	"io"
)

// Deflate is an implementation of deflate (RFC 1951) and zlib (RFC 1950). codec.Deflate is faster than the default, which
// is the standard library's. The readers must have the Reset method of flate.Resetter.
type Deflate interface {
	NewReader(r io.Reader) io.ReadCloser
	NewZlibReader(r io.Reader) (io.ReadCloser, error)
	// NewZlibWriter returns a writer that has no destination until Reset is called.
	NewZlibWriter() resettableWriter
}

type resettableWriter = interface {
	io.WriteCloser
	Reset(w io.Writer)
}

type standardDeflate struct{}

func (standardDeflate) NewReader(r io.Reader) io.ReadCloser              { return flate.NewReader(r) }
func (standardDeflate) NewZlibReader(r io.Reader) (io.ReadCloser, error) { return zlib.NewReader(r) }
func (standardDeflate) NewZlibWriter() resettableWriter                  { return zlib.NewWriter(nil) }
