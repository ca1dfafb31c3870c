package scrub

import (
	"encoding/binary"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/collect"
)

// End is one more than the highest Position, so the Part from 0 to End covers all objects.
const End = 1 << 32

// Position returns the first 32 bits of an id. Ids are digests, so a range of positions selects a proportional share of
// any store.
func Position(id digest.Digest) uint64 { return uint64(binary.BigEndian.Uint32(id[:4])) }

// Part selects, by Position, the objects that a scrub reads in full. All others are checked only for existence and
// size. Advancing the range spreads a full scrub cycle over several passes.
type Part struct {
	From, To uint64          // positions: From <= To <= End
	Again    []digest.Digest // objects known to be damaged: always read in full, and not used for tree nodes if possible
	Full     []collect.Disk  // disks whose packs are always read in full
	// Reached is called with increasing positions, starting at From, once all of the part below that position has been
	// read. An error ends the scrub. Objects outside the part are checked before the first call.
	Reached func(to uint64) error
}

func (p *Part) contains(id digest.Digest) bool {
	at := Position(id)
	return p.From <= at && at < p.To
}

const (
	// stepPacks is the approximate number of packs between calls of Reached.
	stepPacks = 32
	// maxSortedPacks is about how many packs of a part one pass over the segments collects. They take 56 MiB, and hold 8 TiB.
	maxSortedPacks = 1 << 20
)

// steps divides a part that has this many packs into steps, and returns their end positions.
func (p *Part) steps(packs int64) []uint64 {
	width := p.To - p.From
	n := 1 + uint64(packs)/stepPacks
	var out []uint64
	for i := range n {
		out = append(out, p.From+width*(i+1)/n)
	}
	return out
}

// reads reports whether this scrub reads an object in full, instead of checking only its existence and size.
func (c *scrubber) reads(id digest.Digest) bool {
	return !c.Quick && (c.Part == nil || c.Part.contains(id) || c.knownDamaged(id))
}

func (c *scrubber) knownDamaged(id digest.Digest) bool {
	return c.Part != nil && slices.Contains(c.Part.Again, id)
}
