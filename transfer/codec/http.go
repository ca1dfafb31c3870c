package codec

import (
	"io"

	"github.com/klauspost/compress/gzip"
)

// AppendZstd appends one zstd frame of src to dst, even if src does not compress.
func (e *Encoder) AppendZstd(dst, src []byte) []byte { return e.enc.EncodeAll(src, dst) }

// NewGzipWriter returns a gzip writer that holds no memory between writes. Large writes compress best.
func NewGzipWriter(w io.Writer) io.WriteCloser {
	writer, _ := gzip.NewWriterLevel(w, gzip.StatelessCompression) // fails only for an unknown level
	return writer
}
