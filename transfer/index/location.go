package index

import (
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/pack"
)

// Location is the position of a chunk in the store. It is only a hint until the bytes read there match FrameID.
type Location struct {
	Kind     pack.Kind
	Epoch    uint64 // lease epoch in the pack's key
	Pack     digest.Digest
	PackSize int64

	FrameID     digest.Digest
	FrameOffset int64  // in the pack
	FrameStored uint32 // bytes in the pack
	FramePlain  uint32 // uncompressed bytes

	PlainOffset uint32 // chunk's offset in the uncompressed frame
	Length      uint32 // chunk's length

	source source
	frame  uint32
	inPack uint32 // the pack's number in its segment, if source is a Segment
	first  uint32 // the number of the frame's first chunk record, if source is a Segment
}

func (l Location) In() Pack { return Pack{Kind: l.Kind, Epoch: l.Epoch, ID: l.Pack, Size: l.PackSize} }

type source interface {
	frameChunks(frame uint32) ([]chunk.Ref, error)
}

// Chunks returns all chunks of the frame, in order. The segment must still be open, unless l comes from Holding.
func (l Location) Chunks() ([]chunk.Ref, error) { return l.source.frameChunks(l.frame) }

// Holding returns a copy of l that carries the frame's chunk list, so Chunks works without an open segment. The caller
// must not modify refs afterwards.
func (l Location) Holding(refs []chunk.Ref) Location {
	l.source = known(refs)
	l.frame = 0
	l.inPack = 0
	l.first = 0
	return l
}

// Of returns the location of another chunk in the same frame. l must come from Holding.
func (l Location) Of(id chunk.ID) Location {
	if refs, ok := l.source.(known); ok {
		l.PlainOffset, l.Length, _ = find(id, refs)
	}
	return l
}

// known is the source of a Location that carries its frame's chunk list, and so needs no segment.
type known []chunk.Ref

func (k known) frameChunks(uint32) ([]chunk.Ref, error) { return k, nil }

// find returns the offset and length of id among a frame's chunks.
func find(id chunk.ID, refs []chunk.Ref) (offset, length uint32, ok bool) {
	for _, ref := range refs {
		if ref.ID == id {
			return offset, ref.Length, true
		}
		offset += ref.Length
	}
	return 0, 0, false
}
