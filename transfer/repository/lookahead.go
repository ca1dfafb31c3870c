package repository

import (
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
)

// The lookups that are announced at once: as many as have just missed in a row, within these limits.
const (
	minLookahead = 4
	maxLookahead = 256
)

// withLookahead returns a Finder for lookups in the order of ids, some of which may be skipped. A hit also finds its
// neighbors, but each miss reads a random block of the lookup table. So during a series of misses, it announces the next ids.
func withLookahead(find index.Finder, ids []chunk.ID, announce func([]chunk.ID)) index.Finder {
	var misses, announced int // announced counts from the start of ids
	return func(id chunk.ID) (index.Location, int, bool, error) {
		loc, segment, ok, err := find(id)
		done := slices.Index(ids, id) + 1
		ids, announced = ids[done:], announced-done
		misses++
		if ok {
			misses = 0
		}
		if misses >= minLookahead && announced <= 0 {
			announced = min(misses, maxLookahead, len(ids))
			announce(ids[:announced])
		}
		return loc, segment, ok, err
	}
}
