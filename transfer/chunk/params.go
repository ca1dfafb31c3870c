package chunk

import (
	"errors"
	"fmt"
	"math/bits"
)

// FastCDC1 is the only chunking algorithm: version 1 in docs/reference/formats/chunks.md.
const FastCDC1 = 1

// MaxChunk is the maximum chunk size in bytes for any parameters. It ensures that a chunk always fits in a frame.
const MaxChunk = 4 << 20

// ErrParams is returned for invalid chunking parameters.
var ErrParams = errors.New("chunking parameters")

// Params controls how guest bytes are chunked. The same bytes and Params must give the same pieces in every release,
// because the manifest root depends on them. Lengths are in bytes.
type Params struct {
	Algorithm uint32 // FastCDC1
	Min       uint32 // shortest chunk, except the last before a hole or the end of a span
	Average   uint32 // length at which the cut condition is relaxed; close to the mean chunk length
	Max       uint32 // longest chunk
	HoleBlock uint32 // zeros count as a hole in aligned blocks of this length
	Span      uint64 // chunking restarts at each multiple of this guest address
}

// Validate returns ErrParams if p is not supported.
func (p Params) Validate() error {
	switch {
	case p.Algorithm != FastCDC1:
		return fmt.Errorf("%w: algorithm %d is unknown", ErrParams, p.Algorithm)
	case p.Min < window || p.Min > p.Average || p.Average > p.Max || p.Max > MaxChunk:
		return fmt.Errorf("%w: want %d <= min %d <= average %d <= max %d <= %d", ErrParams, window, p.Min, p.Average, p.Max, MaxChunk)
	case p.HoleBlock < 4096 || p.HoleBlock > 1<<20 || bits.OnesCount32(p.HoleBlock) != 1:
		return fmt.Errorf("%w: hole block %d is not a power of two from 4 KiB to 1 MiB", ErrParams, p.HoleBlock)
	case p.Span < 1<<20 || p.Span > 1<<30 || bits.OnesCount64(p.Span) != 1:
		return fmt.Errorf("%w: span %d is not a power of two from 1 MiB to 1 GiB", ErrParams, p.Span)
	}
	return nil
}

// BufferSize returns the minimum size of a Cutter's buffer for p. Add at least 1 MiB for good performance.
func (p Params) BufferSize() int { return int(p.Max) + int(p.HoleBlock) }

// DefaultParams returns the parameters for publishing. Chunks average 24 KiB, which is more than Average because the
// first Min bytes of each are skipped. docs/reference/formats/chunks.md has the measurements.
func DefaultParams() Params {
	return Params{Algorithm: FastCDC1, Min: 6 << 10, Average: 20 << 10, Max: 128 << 10, HoleBlock: 64 << 10, Span: 64 << 20}
}
