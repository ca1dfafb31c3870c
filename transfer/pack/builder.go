package pack

import (
	"cmp"
	"fmt"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// Builder builds a single pack in a buffer. It is not safe for concurrent use.
type Builder struct {
	buf    []byte
	target int
	chunks int
	dir    Directory
	seen   map[digest.Digest]uint64 // lane of each frame
}

// New starts a pack that overwrites buf. The capacity of buf limits the whole object. target limits the total size of
// the frames, except that a single frame may exceed it.
func New(buf []byte, kind Kind, target int) *Builder {
	return &Builder{buf: buf[:0], target: target, dir: Directory{Kind: kind}, seen: make(map[digest.Digest]uint64)}
}

// Fits reports whether a frame with the given stored size and number of chunks can be added. The first frame may exceed
// the target if it fits in the buffer.
func (b *Builder) Fits(stored, chunks int) bool {
	frames := len(b.dir.Frames)
	if frames > 0 && len(b.buf)+stored > b.target {
		return false
	}
	whole := int64(len(b.buf)) + int64(stored) + directorySize(frames+1, b.chunks+chunks) + TrailerSize
	return whole <= int64(min(cap(b.buf), MaxObject)) && frames < MaxFrames && b.chunks+chunks <= MaxChunks
}

// Add copies a frame into the pack and records its chunks. stored is the whole frame, id its SHA-256 and plain its
// uncompressed length. A frame that is already in the pack is ignored (see Clashes). Give frames the same lane if they
// are likely to be read together (see Arrange). If the frame does not fit, Add returns ErrLimit and changes nothing.
func (b *Builder) Add(lane uint64, stored []byte, id digest.Digest, plain uint32, chunks []chunk.Ref) error {
	if _, twice := b.seen[id]; twice {
		return nil
	}
	if !b.Fits(len(stored), len(chunks)) {
		return fmt.Errorf("%w: frame of %d bytes does not fit", ErrLimit, len(stored))
	}
	f := Frame{ID: id, Offset: int64(len(b.buf)), Stored: uint32(len(stored)), Plain: plain, Chunks: slices.Clone(chunks)}
	if err := f.check(); err != nil {
		return err
	}
	b.seen[id] = lane
	b.buf = append(b.buf, stored...)
	b.chunks += len(chunks)
	b.dir.Frames = append(b.dir.Frames, f)
	return nil
}

// Clashes reports whether the pack holds a frame with the same id but different chunks. The same bytes can be chunked
// in two ways, but a pack lists each frame once, so such a frame must go into another pack.
func (b *Builder) Clashes(id digest.Digest, chunks []chunk.Ref) bool {
	if _, twice := b.seen[id]; !twice {
		return false
	}
	return !slices.ContainsFunc(b.dir.Frames, func(f Frame) bool { return f.ID == id && slices.Equal(f.Chunks, chunks) })
}

// Last returns the most recently added frame. The caller must not modify its chunks.
func (b *Builder) Last() Frame { return b.dir.Frames[len(b.dir.Frames)-1] }

// Len returns the total size of the frames so far.
func (b *Builder) Len() int { return len(b.buf) }

// Finish appends the directory and the trailer. object points into the Builder's buffer, and the caller owns dir. It
// returns ErrCorrupt for a pack without frames.
func (b *Builder) Finish() (id digest.Digest, object []byte, dir *Directory, err error) {
	if len(b.dir.Frames) == 0 {
		return id, nil, nil, fmt.Errorf("%w: no frames", ErrCorrupt)
	}
	start := len(b.buf)
	object = b.dir.Append(b.buf)
	directory := object[start:]
	object = appendTrailer(object, directory)
	return ID(directory), object, new(b.dir), nil // a pointer into b would keep the buffer alive
}

// Arranged reports whether the frames are already sorted by lane.
func (b *Builder) Arranged() bool { return slices.IsSortedFunc(b.dir.Frames, b.byLane) }

func (b *Builder) byLane(x, y Frame) int { return cmp.Compare(b.seen[x.ID], b.seen[y.ID]) }

// Arrange copies the frames into room, sorted by lane and otherwise in their original order, and returns their new
// offsets. room must have the same capacity as the buffer given to New, and replaces it. Add must not be called
// afterwards.
func (b *Builder) Arrange(room []byte) map[digest.Digest]int64 {
	frames := b.dir.Frames
	slices.SortStableFunc(frames, b.byLane)
	moved := make(map[digest.Digest]int64, len(frames))
	room = room[:0]
	for i := range frames {
		f := &frames[i]
		at := int64(len(room))
		room = append(room, b.buf[f.Offset:f.End()]...)
		f.Offset = at
		moved[f.ID] = at
	}
	b.buf = room
	return moved
}
