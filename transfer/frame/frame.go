// Package frame encodes and decodes frames, the unit of compression. A frame holds consecutive chunks, and a header
// that lists the transforms applied to them.
//
// docs/reference/formats/chunks.md specifies the format.
package frame

import (
	"fmt"
	"slices"

	"loggia/transfer/codec"
)

// Compressor is the part of codec.Encoder that Encode uses.
type Compressor interface {
	// Compress appends the compressed src to dst. It returns dst and false if compression saves too little.
	Compress(dst, src []byte) ([]byte, bool)
}

// Decompressor is the part of codec.Decoder that Decode uses.
type Decompressor interface {
	// Decompress appends the decompressed src to dst. The output is limited to dst's spare capacity.
	Decompress(dst, src []byte) ([]byte, error)
}

// Bound returns the spare capacity that Encode needs to encode n bytes without allocating.
func Bound(n int) int { return HeaderSize + codec.Bound(n) }

// Encode appends a frame of plain to dst and returns the extended slice. If enc is nil, the payload is not compressed.
// It returns ErrLimit if plain is empty or longer than MaxPlain.
func Encode(dst, plain []byte, enc Compressor) (stored []byte, h Header, err error) {
	if len(plain) == 0 || len(plain) > MaxPlain {
		return dst, Header{}, fmt.Errorf("%w: %d plain bytes", ErrLimit, len(plain))
	}
	h = Header{Transforms: []Transform{Zstd}, Plain: uint32(len(plain))}
	start := len(dst)
	body := start + h.Size()
	dst = slices.Grow(dst, Bound(len(plain)))
	compressed := false
	if enc != nil {
		stored, compressed = enc.Compress(dst[:body], plain)
	}
	if !compressed {
		h.Transforms[0] = Plain
		stored = append(dst[:body], plain...)
	}
	h.Stored = uint32(len(stored) - start)
	h.Append(stored[start:start])
	return stored, h, nil
}

// Slack is the number of spare bytes after the output that make decompression faster. The decompressor copies 32 bytes
// at a time. Without this space, it uses a slower bounds-checked path for a frame's last 128 KiB.
const Slack = 32

// Decode appends the decoded bytes of stored, which must be exactly one frame, to dst. It appends exactly the length
// that the header declares, at most MaxPlain, and may overwrite Slack more bytes of dst's capacity. The caller must
// verify the frame's id and its chunks. On error, the result is nil.
func Decode(dst, stored []byte, dec Decompressor) ([]byte, error) {
	if keyed, ok := dec.(keyedDecompressor); ok && IsSealed(stored) {
		return keyed.decode(dst, stored)
	}
	h, body, err := open(stored)
	if err != nil {
		return nil, err
	}
	if h.Transforms[0] == Plain {
		return append(dst, body...), nil
	}
	return decompress(dst, h, body, dec)
}

// Open is like Decode, but does not copy an uncompressed frame and cannot decrypt. The result points into room, or into
// stored if the frame is not compressed, and must not be modified.
func Open(room, stored []byte, dec Decompressor) ([]byte, error) {
	h, body, err := open(stored)
	if err != nil {
		return nil, err
	}
	if h.Transforms[0] == Plain {
		return body[:len(body):len(body)], nil
	}
	return decompress(room[:0], h, body, dec)
}

// open validates a frame, except for a compressed payload, and returns its header and payload.
func open(stored []byte) (Header, []byte, error) {
	h, err := ParseHeader(stored)
	if err != nil {
		return h, nil, err
	}
	if int64(h.Stored) != int64(len(stored)) {
		return h, nil, fmt.Errorf("%w: header says %d bytes, there are %d", ErrCorrupt, h.Stored, len(stored))
	}
	if len(h.Transforms) != 1 || h.Transforms[0] > Zstd {
		return h, nil, fmt.Errorf("%w: %v", ErrTransform, h.Transforms)
	}
	body := stored[h.Size():]
	if h.Transforms[0] == Plain && len(body) != int(h.Plain) {
		return h, nil, fmt.Errorf("%w: payload of %d bytes, want %d", ErrCorrupt, len(body), h.Plain)
	}
	return h, body, nil
}

// decompress appends the decompressed payload to dst.
func decompress(dst []byte, h Header, body []byte, dec Decompressor) ([]byte, error) {
	start := len(dst)
	end := start + int(h.Plain)
	if end > cap(dst) {
		dst = slices.Grow(dst, int(h.Plain)+Slack)
	}
	// Offer at most MaxPlain bytes of capacity, because a Decompressor may reject more.
	room := min(end+Slack, start+MaxPlain, cap(dst))
	plain, err := dec.Decompress(dst[:start:room], body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if len(plain) != end {
		return nil, fmt.Errorf("%w: decompresses to %d bytes, header says %d", ErrCorrupt, len(plain)-start, h.Plain)
	}
	return plain[:end:end], nil
}
