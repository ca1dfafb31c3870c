// Package codec compresses frames and decompresses them within limits. Other packages use compression libraries only
// through it and its subpackages.
package codec

import (
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// MaxPlain is the maximum uncompressed size in one call, in bytes.
const MaxPlain = 4 << 20

// maxWindow is twice the usual frame. Each worker of an Encoder keeps a buffer of its window's size.
const maxWindow = 1 << 20

// Encoder compresses with zstd at its fastest level, on one core per call. It is safe for concurrent use. Calls wait
// for one of a fixed number of workers, whose tables are allocated on first use. It retains no input.
//
// It does not probe for incompressible data. This level handles random bytes at 16 GB/s, 50 times as fast as text, and
// a sampling probe would miss text between incompressible parts.
type Encoder struct{ enc *zstd.Encoder }

// NewEncoder returns an Encoder with the given number of workers, for inputs of up to longest bytes. The match window
// covers a whole input of up to 1 MiB.
func NewEncoder(workers, longest int) (*Encoder, error) {
	if workers < 1 || longest < 1 || longest > MaxPlain {
		return nil, fmt.Errorf("encoder of %d workers for %d bytes", workers, longest)
	}
	window := zstd.MinWindowSize
	for window < min(longest, maxWindow) {
		window <<= 1
	}
	enc, err := zstd.NewWriter(nil,
		zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithEncoderConcurrency(workers),
		zstd.WithWindowSize(window),
		zstd.WithEncoderCRC(false), // the frame's id covers every byte
		zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, fmt.Errorf("create zstd encoder: %w", err)
	}
	return &Encoder{enc: enc}, nil
}

// Compress appends the compressed src to dst and returns true. If that saves less than 1/16 of the size, it returns dst
// unchanged and false, and src should be stored uncompressed. It does not reallocate dst if that has Bound(len(src))
// bytes of spare capacity.
func (e *Encoder) Compress(dst, src []byte) ([]byte, bool) {
	if len(src) == 0 || len(src) > MaxPlain {
		return dst, false
	}
	out := e.enc.EncodeAll(src, dst)
	if len(out)-len(dst) > len(src)-len(src)/16 {
		return dst, false
	}
	return out, true
}

// Bound returns the maximum space that Compress uses for n bytes of input, even if it returns false.
func Bound(n int) int { return n + n>>8 + 64 }

// Close frees the workers' memory. The Encoder must not be used during or after the call.
func (e *Encoder) Close() error { return e.enc.Close() }

// AppendZstd appends one zstd frame of src to dst, even if src does not compress.
func (e *Encoder) AppendZstd(dst, src []byte) []byte { return e.enc.EncodeAll(src, dst) }

// NewGzipWriter returns a gzip writer that holds no memory between writes. Large writes compress best.
func NewGzipWriter(w io.Writer) io.WriteCloser {
	writer, _ := gzip.NewWriterLevel(w, gzip.StatelessCompression) // fails only for an unknown level
	return writer
}
