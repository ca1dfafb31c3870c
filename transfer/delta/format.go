package delta

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// MaxPlain is the maximum total size of the chunks in one delta.
const MaxPlain = 1 << 20

const (
	magic      = "LgDl"
	version    = 1
	headerSize = 12
	refSize    = digest.Size + 4

	maxBaseChunks = 1024
	maxBaseBytes  = 1536 << 10
	padding       = 8 // zeros that start every dictionary: zstd needs that many bytes
)

// Errors from encoding and decoding deltas.
var (
	// ErrCorrupt means that a delta is malformed or does not decode to the expected chunks.
	ErrCorrupt = errors.New("corrupt delta")
	// ErrVersion means that the delta's format is newer than this release supports.
	ErrVersion = errors.New("unknown delta format version")
	// ErrLimit means that a count or a length exceeds what the format allows.
	ErrLimit = errors.New("delta limit exceeded")
	// ErrBase means that a chunk of the base is missing, unreadable or damaged.
	ErrBase = errors.New("the base of the delta is missing or damaged")
)

// Reader reads chunks. repository.ChunkReader reads them from a repository, and FileReader from a disk image.
type Reader interface {
	// ReadChunks fills dst with the chunks, one after the other. dst has exactly their total length.
	// It need not verify them.
	ReadChunks(ctx context.Context, refs []chunk.Ref, dst []byte) error
}

// Is reports whether the bytes of a frame record are a delta rather than a frame.
func Is(encoded []byte) bool { return bytes.HasPrefix(encoded, []byte(magic)) }

func appendHeader(dst []byte, plain int, base []chunk.Ref) []byte {
	dst = append(append(dst, magic...), version, 0)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(base)))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(plain))
	return appendRefs(dst, base)
}

// parse returns a delta's uncompressed length, its base chunks and its payload. It validates everything but the payload.
func parse(encoded []byte) (plain int, base []chunk.Ref, payload []byte, err error) {
	if len(encoded) < headerSize || !Is(encoded) {
		return 0, nil, nil, fmt.Errorf("%w: no header", ErrCorrupt)
	}
	if encoded[4] != version {
		return 0, nil, nil, fmt.Errorf("%w %d", ErrVersion, encoded[4])
	}
	count := int(binary.LittleEndian.Uint16(encoded[6:]))
	length := binary.LittleEndian.Uint32(encoded[8:])
	if count > maxBaseChunks || length > MaxPlain {
		return 0, nil, nil, fmt.Errorf("%w: %d bytes from %d base chunks", ErrLimit, length, count)
	}
	rest := encoded[headerSize:]
	if encoded[5] != 0 || length == 0 || len(rest) <= count*refSize {
		return 0, nil, nil, fmt.Errorf("%w: invalid or truncated header", ErrCorrupt)
	}
	base = parseRefs(rest[:count*refSize])
	if n := totalLength(base); n > maxBaseBytes {
		return 0, nil, nil, fmt.Errorf("%w: %d bytes of base chunks", ErrLimit, n)
	}
	if hasEmpty(base) {
		return 0, nil, nil, fmt.Errorf("%w: empty base chunk", ErrCorrupt)
	}
	return int(length), base, rest[count*refSize:], nil
}

func appendRefs(dst []byte, refs []chunk.Ref) []byte {
	for _, ref := range refs {
		dst = binary.LittleEndian.AppendUint32(append(dst, ref.ID[:]...), ref.Length)
	}
	return dst
}

func parseRefs(b []byte) []chunk.Ref {
	refs := make([]chunk.Ref, 0, len(b)/refSize)
	for ; len(b) >= refSize; b = b[refSize:] {
		refs = append(refs, chunk.Ref{ID: chunk.ID(b), Length: binary.LittleEndian.Uint32(b[digest.Size:])})
	}
	return refs
}

func totalLength(refs []chunk.Ref) (n int64) {
	for _, ref := range refs {
		n += int64(ref.Length)
	}
	return n
}

func hasEmpty(refs []chunk.Ref) bool {
	for _, ref := range refs {
		if ref.Length == 0 {
			return true
		}
	}
	return false
}

// resize returns n bytes of arbitrary content. It reuses buf if that is large enough.
func resize(buf []byte, n int) []byte {
	if n > cap(buf) {
		return make([]byte, n, n+n/4)
	}
	return buf[:n]
}

// readDictionary returns the zstd dictionary of a delta: the padding, then the base chunks. It reuses buf if it can.
func readDictionary(ctx context.Context, buf []byte, r Reader, base []chunk.Ref) ([]byte, error) {
	buf = resize(buf, padding+int(totalLength(base)))
	clear(buf[:padding])
	if len(base) == 0 {
		return buf, nil
	}
	return buf, baseError(ctx, r.ReadChunks(ctx, base, buf[padding:]))
}

func baseError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%w: %w", ErrBase, err)
}
