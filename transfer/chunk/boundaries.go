package chunk

import (
	"slices"
)

// ListedSpan is a span whose pieces come from a manifest that is not trusted to have the boundaries of a Cutter.
type ListedSpan struct {
	// Pieces cover the span in order. Holes are aligned and never adjacent, as in a decoded manifest leaf.
	Pieces []Piece
	// Trusted reports whether a Cutter with the same parameters has produced the chunk elsewhere. Unless last is set,
	// that must have been in the middle of a run of data, where only the chunk's own bytes decide its length.
	Trusted func(ref Ref, last bool) (bool, error)
	// Read fills dst with the verified bytes of the chunks, one after the other.
	Read func(refs []Ref, dst []byte) error
}

// checkBatch is how many chunks CheckBoundaries reads with one call.
const checkBatch = 32

// CheckBoundaries reports whether a Cutter would split the span's bytes into exactly the listed pieces. That holds if
// each chunk ends at its first cut point or at the end of its run of data, and if no aligned block of data is all zeros.
// It reads the chunks that are not trusted, and those in blocks that might be all zeros.
func (p Params) CheckBoundaries(s ListedSpan) (bool, error) {
	c := &boundaryCheck{Params: p, ListedSpan: s, limits: p.thresholds(), unproven: map[int64]bool{}}
	c.findUnprovenBlocks()

	var toRead []int
	for i, piece := range s.Pieces {
		if piece.Hole {
			continue
		}
		trusted, err := s.Trusted(piece.ref(), c.endsRun(i))
		if err != nil {
			return false, err
		}
		if !trusted || c.touchesUnprovenBlock(piece) {
			toRead = append(toRead, i)
		}
	}
	for batch := range slices.Chunk(toRead, checkBatch) {
		if ok, err := c.readAndCheck(batch); !ok || err != nil {
			return false, err
		}
	}
	return len(c.unproven) == 0, nil
}

func (p Piece) ref() Ref   { return Ref{ID: p.ID, Length: uint32(p.Length)} }
func (p Piece) end() int64 { return p.Offset + int64(p.Length) }

type boundaryCheck struct {
	Params
	ListedSpan
	limits   thresholds
	unproven map[int64]bool // numbers of the data blocks that are not known to hold a byte other than zero
	buf      []byte
}

func (c *boundaryCheck) blockOf(offset int64) int64 { return offset / int64(c.HoleBlock) }

func (c *boundaryCheck) endsRun(i int) bool { return i+1 == len(c.Pieces) || c.Pieces[i+1].Hole }

// findUnprovenBlocks lists the data blocks, except those that hold the whole window of a cut point. Such a window is not
// all zeros, unless zeros are a cut point with these parameters.
func (c *boundaryCheck) findUnprovenBlocks() {
	for _, piece := range c.Pieces {
		for block := c.blockOf(piece.Offset); !piece.Hole && block <= c.blockOf(piece.end()-1); block++ {
			c.unproven[block] = true
		}
	}
	if c.cut(make([]byte, c.Max), c.limits) < int(c.Max) {
		return
	}
	for i, piece := range c.Pieces {
		endsAtCutPoint := !piece.Hole && !c.endsRun(i) && piece.Length < int(c.Max)
		if block := c.blockOf(piece.end() - 1); endsAtCutPoint && block == c.blockOf(piece.end()-window) {
			delete(c.unproven, block)
		}
	}
}

func (c *boundaryCheck) touchesUnprovenBlock(piece Piece) bool {
	for block := c.blockOf(piece.Offset); block <= c.blockOf(piece.end()-1); block++ {
		if c.unproven[block] {
			return true
		}
	}
	return false
}

// readAndCheck reports whether the pieces with the given indexes have the right lengths, and records the blocks in which
// they have data.
func (c *boundaryCheck) readAndCheck(indexes []int) (bool, error) {
	refs := make([]Ref, len(indexes))
	size := 0
	for n, i := range indexes {
		refs[n] = c.Pieces[i].ref()
		size += c.Pieces[i].Length
	}
	c.buf = slices.Grow(c.buf[:0], size+1)[:size+1]
	if err := c.Read(refs, c.buf[:size]); err != nil {
		return false, err
	}

	rest := c.buf
	for _, i := range indexes {
		piece := c.Pieces[i]
		visible := piece.Length
		if !c.endsRun(i) {
			visible++ // any further byte keeps cut from taking the end of its input for the end of the run
		}
		if c.cut(rest[:visible], c.limits) != piece.Length {
			return false, nil
		}
		for at := piece.Offset; at < piece.end(); {
			block := c.blockOf(at)
			n := min((block+1)*int64(c.HoleBlock), piece.end()) - at
			if !isZero(rest[:n]) {
				delete(c.unproven, block)
			}
			at, rest = at+n, rest[n:]
		}
	}
	return true, nil
}
