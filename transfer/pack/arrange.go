package pack

import (
	"cmp"
	"slices"

	"loggia/internal/digest"
)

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
		f.Offset, moved[f.ID] = at, at
	}
	b.buf = room
	return moved
}
