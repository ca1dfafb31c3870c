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

	for i := 0; i < len(locs) && b.extents[i].Offset < size; {
		x := b.extents[i]
		loc := locs[i]
		whole := 0
		if b.passthrough && loc.FrameStored < loc.FramePlain {
			whole = wholeFrame(b.extents[i:], locs[i:])
		}
		fits := x.Offset+int64(loc.FrameStored) <= size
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

// wholeFrame returns how many leading extents make up exactly one frame, or 0.
func wholeFrame(extents []manifest.Extent, locs []index.Location) int {
	var covered int64
	for i, x := range extents {
		if locs[i].FrameID != locs[0].FrameID || x.Offset != extents[0].Offset+covered || int64(locs[i].PlainOffset+x.Skip) != covered {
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
			b.frames = append(b.frames, fileserver.Frame{Offset: int(at), Length: int(h.Plain), Stored: copy(b.p[at:], stored[h.Size():])})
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
