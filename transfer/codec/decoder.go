package codec

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// Decompression errors.
var (
	// ErrOutput means that the decompressed data exceeds the caller's limit.
	ErrOutput = errors.New("decompressed output exceeds its limit")
	// ErrCorrupt means that the input is not valid compressed data.
	ErrCorrupt = errors.New("corrupt compressed data")
	// ErrTruncated means that the input ends prematurely.
	ErrTruncated = errors.New("compressed data is truncated")
	// ErrMemory means that decompression needs more memory than the caller allows.
	ErrMemory = errors.New("decompression needs too much memory")
	// ErrFeature means that the input may be valid but uses an unsupported feature.
	ErrFeature = errors.New("unsupported feature of compressed data")
)

// Decoder decompresses zstd data within the caller's limits. It is safe for concurrent use. Calls wait for one of a
// fixed number of workers.
type Decoder struct{ dec *zstd.Decoder }

// NewDecoder returns a Decoder with the given number of workers.
func NewDecoder(workers int) (*Decoder, error) {
	if workers < 1 {
		return nil, fmt.Errorf("decoder of %d workers", workers)
	}
	dec, err := zstd.NewReader(nil,
		zstd.WithDecoderConcurrency(workers),
		zstd.WithDecoderMaxMemory(MaxPlain),
		zstd.WithDecoderMaxWindow(8<<20), // the window that RFC 8878 recommends supporting; it is not allocated
		zstd.WithDecodeAllCapLimit(true),
		zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, fmt.Errorf("create zstd decoder: %w", err)
	}
	return &Decoder{dec: dec}, nil
}

// Decompress appends the decompressed src to dst without allocating. It returns ErrOutput if the output exceeds dst's
// spare capacity or MaxPlain, and ErrCorrupt for invalid input. On error, the result is nil and the spare capacity may
// have been overwritten.
func (d *Decoder) Decompress(dst, src []byte) ([]byte, error) {
	out, err := d.dec.DecodeAll(src, dst)
	switch {
	case err == nil:
		return out, nil
	case errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return nil, fmt.Errorf("%w of %d bytes", ErrOutput, min(cap(dst)-len(dst), MaxPlain))
	default:
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
}

// Close frees the workers' memory. The Decoder must not be used during or after the call.
func (d *Decoder) Close() { d.dec.Close() }
