package download

import (
	"fmt"
	"slices"

	"loggia/api/fileserver"
	"loggia/internal/digest"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// frameUse is what a block needs of one frame.
type frameUse struct {
	loc        index.Location
	compressed []int64     // offsets in the block at which it stays compressed
	parts      []framePart // to copy from the decompressed frame
}

// complete reports whether the block has parts for at least as many bytes as the frame holds.
func (use *frameUse) complete() bool {
	var sum int64
	for _, part := range use.parts {
		sum += part.Length
	}
	return sum >= int64(use.loc.FramePlain)
}

// framePart is an extent and the position of its chunk in a frame.
type framePart struct {
	manifest.Extent
	plainOffset uint32
}

// plan groups the extents by frame; locs has their locations. For passthrough, it selects the frames whose chunks the
// block has in the same order, and moves the block's end so that none of them is split.
func (b *block) plan(locs []index.Location) (uses []*frameUse) {
	byFrame := map[digest.Digest]*frameUse{}
	size := int64(len(b.p))
	b.length = size
	b.frames = nil
	b.lead = frameTail(b.extents, locs)

	for i := 0; i < len(locs) && b.extents[i].Offset < size; {
		x := b.extents[i]
		loc := locs[i]
		whole := 0
		if b.passthrough && loc.FrameStored < loc.FramePlain {
			whole = restOfFrame(b.extents[i:], locs[i:], 0)
		}
		fits := x.Offset+int64(loc.FrameStored) <= int64(cap(b.p))
		if whole > 0 && !fits && x.Offset > 0 {
			b.length = x.Offset
			break
		}

		use := byFrame[loc.FrameID]
		if use == nil {
			use = &frameUse{loc: loc}
			byFrame[loc.FrameID] = use
			uses = append(uses, use)
		}
		if whole > 0 && fits {
			use.compressed = append(use.compressed, x.Offset)
			b.length = max(size, x.Offset+int64(loc.FramePlain))
			i += whole
		} else {
			x.Length = min(x.Length, size-x.Offset)
			use.parts = append(use.parts, framePart{x, loc.PlainOffset})
			i++
		}
	}
	return uses
}

// frameTail returns the length of the extents at the start of a block that end a frame without beginning it, or 0.
func frameTail(extents []manifest.Extent, locs []index.Location) int64 {
	start := int64(locs[0].PlainOffset + extents[0].Skip)
	if start == 0 || extents[0].Offset > 0 || restOfFrame(extents, locs, start) == 0 {
		return 0
	}
	return int64(locs[0].FramePlain) - start
}

// restOfFrame returns how many leading extents make up one frame from the offset start to its end, or 0.
func restOfFrame(extents []manifest.Extent, locs []index.Location, start int64) int {
	covered := start
	for i, x := range extents {
		adjacent := x.Offset == extents[0].Offset+covered-start
		if locs[i].FrameID != locs[0].FrameID || !adjacent || int64(locs[i].PlainOffset+x.Skip) != covered {
			break
		}
		covered += x.Length
		if covered == int64(locs[0].FramePlain) {
			return i + 1
		}
	}
	return 0
}

// pass copies the zstd payload of a frame into the block. The frame was verified by its id, and its chunks when it was
// stored (D3). key is nil if the repository is not encrypted.
func (b *block) pass(use *frameUse, stored []byte, key *frame.Key) (err error) {
	copyPayload := func(stored []byte) error {
		h, err := frame.ParseHeader(stored)
		if err != nil || !slices.Equal(h.Transforms, []frame.Transform{frame.Zstd}) || h.Plain != use.loc.FramePlain {
			return frame.ErrCorrupt
		}
		for _, at := range use.compressed {
			n := copy(b.p[at:cap(b.p)], stored[h.Size():])
			b.frames = append(b.frames, fileserver.Frame{Offset: int(at), Length: int(h.Plain), Stored: n})
		}
		return nil
	}
	if key == nil {
		err = copyPayload(stored)
	} else {
		err = key.Unseal(stored, copyPayload)
	}
	if err != nil {
		return fmt.Errorf("%w: frame %s: %w", repository.ErrDamaged, use.loc.FrameID.Short(), err)
	}
	return nil
}
