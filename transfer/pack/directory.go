// Package pack stores frames back to back in one object, followed by a directory that lists them.
//
// docs/reference/formats/chunks.md specifies the format.
package pack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// Kind is the type of a pack's chunks.
type Kind byte

// The kinds of packs. Their letters are also the first part of a pack's key.
const (
	Data  Kind = 'p' // guest bytes
	Nodes Kind = 'm' // manifest nodes and frame tables
)

// Limits of one pack. A directory that exceeds them is rejected before memory is allocated for it.
const (
	FormatVersion = 1

	MaxObject = 64 << 20 // bytes of a whole pack; the usual target is 8 MiB
	MaxFrames = 1 << 14
	MaxChunks = 1 << 16
	MaxPlain  = 4 << 20 // plain bytes of a frame, the same bound as frame.MaxPlain
	MinStored = 22      // bytes of the smallest frame: its header and one byte

	// TrailerSize is the length of the trailer that follows the directory.
	TrailerSize = 20

	directoryHeaderSize = 16
	frameEntrySize      = digest.Size + 12
	chunkEntrySize      = digest.Size + 4
)

// Errors for a rejected pack.
var (
	// ErrCorrupt means that a pack is malformed, altered or inconsistent.
	ErrCorrupt = errors.New("corrupt pack")
	// ErrVersion means that the pack's format is newer than this release supports.
	ErrVersion = errors.New("unknown pack format version")
	// ErrLimit means that a count or length exceeds the format's limits.
	ErrLimit = errors.New("pack limit exceeded")
	// ErrMismatch means that the directory is valid but does not match the pack's id.
	ErrMismatch = errors.New("pack id mismatch")
)

// Directory is a pack's own table of contents.
//
// Invariants of every Directory that this package returns: at least one frame; frames are
// contiguous from offset 0; no frame id occurs twice; Size() is the object's length.
type Directory struct {
	Kind   Kind
	Frames []Frame
}

// Frame holds a frame's position in a pack and its chunks, in order.
//
// Invariants: there is at least one chunk, the lengths of Chunks add up to Plain, MinStored <= Stored and 0 < Plain <=
// MaxPlain. A chunk may occur more than once in a pack, and any occurrence can be used.
type Frame struct {
	ID     digest.Digest // SHA-256 of the Stored bytes, header included
	Offset int64         // offset in the object; the sum of the earlier frames' lengths
	Stored uint32        // bytes in the object, header included
	Plain  uint32        // uncompressed bytes
	Chunks []chunk.Ref
}

// End returns the offset of the first byte after the frame.
func (f Frame) End() int64 { return f.Offset + int64(f.Stored) }

// DataSize returns the total size of the frames, which is also the directory's offset.
func (d *Directory) DataSize() int64 {
	if len(d.Frames) == 0 {
		return 0
	}
	return d.Frames[len(d.Frames)-1].End()
}

// Size returns the length of the whole object.
func (d *Directory) Size() int64 {
	return d.DataSize() + directorySize(len(d.Frames), d.Chunks()) + TrailerSize
}

// ID returns the pack's id, the SHA-256 of the encoded directory. The directory holds the SHA-256 and length of every
// frame, so the id determines every byte of the object.
func (d *Directory) ID() digest.Digest { return ID(d.Append(nil)) }

// ID returns the id of the pack whose directory has these bytes.
func ID(directory []byte) digest.Digest { return digest.Of(directory) }

// Chunks returns the number of chunks in all frames.
func (d *Directory) Chunks() int {
	n := 0
	for i := range d.Frames {
		n += len(d.Frames[i].Chunks)
	}
	return n
}

func directorySize(frames, chunks int) int64 {
	return directoryHeaderSize + int64(frames)*frameEntrySize + int64(chunks)*chunkEntrySize
}

// check validates the invariants that involve only this frame.
func (f *Frame) check() error {
	switch {
	case f.Stored < MinStored:
		return fmt.Errorf("%w: frame %s stores %d bytes", ErrCorrupt, f.ID.Short(), f.Stored)
	case f.Plain == 0 || len(f.Chunks) == 0:
		return fmt.Errorf("%w: frame %s is empty", ErrCorrupt, f.ID.Short())
	case f.Plain > MaxPlain:
		return fmt.Errorf("%w: frame %s decompresses to %d bytes", ErrLimit, f.ID.Short(), f.Plain)
	case f.ID.IsZero():
		return fmt.Errorf("%w: frame without id", ErrCorrupt)
	}
	var sum uint64
	for _, c := range f.Chunks {
		if c.Length == 0 {
			return fmt.Errorf("%w: frame %s has a chunk without bytes", ErrCorrupt, f.ID.Short())
		}
		sum += uint64(c.Length)
	}
	if sum != uint64(f.Plain) {
		return fmt.Errorf("%w: chunks of frame %s are %d bytes, the frame is %d", ErrCorrupt, f.ID.Short(), sum, f.Plain)
	}
	return nil
}

const (
	directoryMagic = "LgPd"
	trailerMagic   = "LgPackV\n"
)

// Append appends the directory to dst in the form that Decode parses.
func (d *Directory) Append(dst []byte) []byte {
	le := binary.LittleEndian
	dst = append(dst, directoryMagic...)
	dst = append(dst, FormatVersion, byte(d.Kind), 0, 0)
	dst = le.AppendUint32(dst, uint32(len(d.Frames)))
	dst = le.AppendUint32(dst, uint32(d.Chunks()))
	for i := range d.Frames {
		f := &d.Frames[i]
		dst = append(dst, f.ID[:]...)
		dst = le.AppendUint32(dst, f.Stored)
		dst = le.AppendUint32(dst, f.Plain)
		dst = le.AppendUint32(dst, uint32(len(f.Chunks)))
	}
	for i := range d.Frames {
		for _, c := range d.Frames[i].Chunks {
			dst = append(dst, c.ID[:]...)
			dst = le.AppendUint32(dst, c.Length)
		}
	}
	return dst
}

func appendTrailer(dst, directory []byte) []byte {
	le := binary.LittleEndian
	start := len(dst)
	dst = le.AppendUint32(dst, uint32(len(directory)))
	dst = le.AppendUint32(dst, FormatVersion)
	dst = le.AppendUint32(dst, checksum(directory, dst[start:]))
	return append(dst, trailerMagic...)
}

// checksum returns the CRC-32C of the directory and the trailer's first eight bytes. It cheaply detects accidental
// corruption. Only the id protects against tampering.
func checksum(directory, head []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	return crc32.Update(crc32.Checksum(directory, table), table, head)
}
