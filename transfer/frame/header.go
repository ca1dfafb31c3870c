package frame

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"loggia/internal/digest"
)

// Limits and sizes of a frame, in bytes.
const (
	FormatVersion = 1

	// MaxPlain is the maximum uncompressed size of a frame.
	MaxPlain = 4 << 20
	// DefaultTarget is the uncompressed size up to which writers fill frames. For Debian images, each doubling from 256
	// KiB to 1 MiB saved 2% of the stored bytes, but a random read decompresses half a frame on average.
	DefaultTarget = 512 << 10

	// HeaderSize is the length of the header that Encode writes: one transform, no nonce.
	HeaderSize = fixedSize + 1

	fixedSize     = 20
	maxTransforms = 4
	maxNonce      = 32
	magic         = "LgFr"
)

// Errors for a rejected frame.
var (
	// ErrCorrupt means that a frame is malformed or inconsistent.
	ErrCorrupt = errors.New("corrupt frame")
	// ErrVersion means that the frame's format is newer than this release supports.
	ErrVersion = errors.New("unknown frame format version")
	// ErrTransform means that the frame uses an unsupported transform.
	ErrTransform = errors.New("unknown frame transform")
	// ErrLimit means that a length exceeds the format's limits.
	ErrLimit = errors.New("frame limit exceeded")
)

// Transform is one step from plain bytes to stored ones. The numbers are part of the format.
type Transform byte

// The transforms. Plain cannot be combined with the others.
const (
	Plain  Transform = 0
	Zstd   Transform = 1
	Sealed Transform = 2 // AES-256-GCM with the domain's data key
)

// Header is the decoded header of a frame.
type Header struct {
	Transforms []Transform // in the order in which they were applied
	KeyID      uint32      // the data key that encrypted the frame; 0 if none
	Nonce      []byte
	Plain      uint32 // uncompressed bytes
	Stored     uint32 // bytes of the whole frame, header included
}

// Size returns the encoded length of the header.
func (h *Header) Size() int { return fixedSize + len(h.Transforms) + len(h.Nonce) }

// ID returns the id of a frame: the SHA-256 of all its stored bytes.
func ID(stored []byte) digest.Digest { return digest.Of(stored) }

// Append appends the encoded header to dst.
func (h *Header) Append(dst []byte) []byte {
	le := binary.LittleEndian
	dst = append(dst, magic...)
	dst = append(dst, FormatVersion, byte(len(h.Transforms)), byte(len(h.Nonce)), 0)
	dst = le.AppendUint32(dst, h.KeyID)
	dst = le.AppendUint32(dst, h.Plain)
	dst = le.AppendUint32(dst, h.Stored)
	for _, t := range h.Transforms {
		dst = append(dst, byte(t))
	}
	return append(dst, h.Nonce...)
}

// ParseHeader parses the header at the start of stored, which may be an incomplete frame. It accepts unknown
// transforms, which Decode rejects.
func ParseHeader(stored []byte) (Header, error) {
	var h Header
	le := binary.LittleEndian
	if len(stored) < fixedSize || string(stored[:4]) != magic {
		return h, fmt.Errorf("%w: no header", ErrCorrupt)
	}
	if stored[4] != FormatVersion {
		return h, fmt.Errorf("%w %d", ErrVersion, stored[4])
	}

	transforms := int(stored[5])
	nonce := int(stored[6])
	if transforms == 0 || stored[7] != 0 {
		return h, fmt.Errorf("%w: %d transforms, reserved %#02x", ErrCorrupt, transforms, stored[7])
	}
	if transforms > maxTransforms || nonce > maxNonce {
		return h, fmt.Errorf("%w: %d transforms, nonce of %d bytes", ErrLimit, transforms, nonce)
	}

	h.KeyID = le.Uint32(stored[8:])
	h.Plain = le.Uint32(stored[12:])
	h.Stored = le.Uint32(stored[16:])

	rest := stored[fixedSize:]
	if len(rest) < transforms+nonce {
		return Header{}, fmt.Errorf("%w: header is truncated", ErrCorrupt)
	}
	for _, t := range rest[:transforms] {
		h.Transforms = append(h.Transforms, Transform(t))
	}
	h.Nonce = slices.Clone(rest[transforms : transforms+nonce])
	return h, h.check()
}

func (h *Header) check() error {
	if h.Plain > MaxPlain {
		return fmt.Errorf("%w: decompresses to %d bytes", ErrLimit, h.Plain)
	}
	if h.Plain == 0 || int64(h.Stored) <= int64(h.Size()) {
		return fmt.Errorf("%w: %d bytes stored, %d plain", ErrCorrupt, h.Stored, h.Plain)
	}
	if int64(h.Stored) > int64(h.Size())+MaxPlain+maxOverhead {
		return fmt.Errorf("%w: %d bytes stored", ErrLimit, h.Stored)
	}
	if len(h.Transforms) > 1 && slices.Contains(h.Transforms, Plain) {
		return fmt.Errorf("%w: plain among other transforms", ErrCorrupt)
	}
	if sealed := slices.Contains(h.Transforms, Sealed); !sealed && (h.KeyID != 0 || len(h.Nonce) != 0) {
		return fmt.Errorf("%w: key or nonce in a frame that is not sealed", ErrCorrupt)
	}
	return nil
}

// maxOverhead is how many bytes transforms may add to the payload, for example for an authentication tag.
const maxOverhead = 64
