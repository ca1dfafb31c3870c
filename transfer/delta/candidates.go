package delta

import (
	"context"
	"math"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// The older form of new data may be anywhere in the base. A rebuild moves files, and an update leaves the old ones in
// free space, in a snapshot or in another partition. Reading the base is expensive, so the manifests guide the search:
// the unchanged chunks next to new data, its anchors, show where in the base that data came from.
const (
	// searchFactor is how many base chunks are searched for each new chunk that the replaced ones do not account for.
	searchFactor = 8
	// spareDropped is how many dropped chunks are searched even if the replaced ones account for all new chunks.
	spareDropped = 2048
	// anchorSlack is by how many chunks the older form of a run may be longer than the run.
	anchorSlack = 2
	// A chunk that is gone accounts for explainedPerChunk new ones, so that a rebuild that grows needs no search.
	explainedPerChunk = 2
)

// A stage is a part of an index. The likeliest chunks are read first, so that a search can end early.
type stage uint8

const (
	notSearched stage = iota
	stageReplaced
	stageAnchored // where an anchor points
	stageNearby   // the rest, as near to an anchor as possible
)

// selection assigns the chunks of a base to stages.
type selection struct {
	*comparison
	stages []stage // by position
	count  int
}

func (s *selection) add(position int, to stage) {
	if s.stages[position] == notSearched && s.count < windowChunks {
		s.stages[position] = to
		s.count++
	}
}

// selectCandidates returns the stage of each position, and the number of new chunks. Without wide, it selects only the
// replaced chunks.
func (c *comparison) selectCandidates(wide bool) (_ []stage, added int) {
	s := selection{comparison: c, stages: make([]stage, len(c.classes))}
	for position, kind := range c.classes {
		if kind == replaced {
			s.add(position, stageReplaced)
		}
	}
	if !wide {
		return s.stages, 0
	}

	var anchors []int32
	c.eachRun(func(before, after *uses, length int) {
		added += length
		for i, anchor := range []*uses{after, before} {
			if anchor != nil {
				anchors = append(anchors, anchor.position)
				s.follow(anchor, 2*i-1, length+anchorSlack)
			}
		}
	})

	gone := 0
	for position, in := range s.stages {
		if in != notSearched && c.classes[position] != kept {
			gone++
		}
	}
	budget := searchFactor * (added - explainedPerChunk*gone)
	distance := distances(len(c.classes), anchors)
	s.addNearest(dropped, distance, max(budget, min(searchFactor*added, spareDropped)))
	s.addNearest(kept, distance, min(budget, searchFactor*c.growth)) // a disk that keeps its old data grows
	return s.stages, added
}

// follow selects up to n chunks on one side of an anchor. Kept chunks count only if the target has the anchor more
// often than the base, which shows that the data around it was written again.
func (s *selection) follow(anchor *uses, direction, n int) {
	copied := anchor.target > anchor.base
	for i := 1; i <= n; i++ {
		position := int(anchor.position) + i*direction
		if position < 0 || position >= len(s.classes) {
			return
		}
		if kind := s.classes[position]; kind == dropped || kind == kept && copied {
			s.add(position, stageAnchored)
		}
	}
}

// addNearest selects n further chunks of a class, those with the lowest distances.
func (s *selection) addNearest(kind class, distance []uint16, n int) {
	n = min(n, windowChunks-s.count)
	if n <= 0 {
		return
	}
	eligible := func(position int) bool { return s.classes[position] == kind && s.stages[position] == notSearched }
	counts := make([]int, math.MaxUint16+1)
	for position, d := range distance {
		if eligible(position) {
			counts[d]++
		}
	}
	for d := range counts {
		counts[d] = min(counts[d], n)
		n -= counts[d]
	}
	for position, d := range distance {
		if eligible(position) && counts[d] > 0 {
			counts[d]--
			s.add(position, stageNearby)
		}
	}
}

// distances returns, for each of n positions, the distance to the nearest anchor.
func distances(n int, anchors []int32) []uint16 {
	out := slices.Repeat([]uint16{math.MaxUint16 - 1}, n)
	for _, position := range anchors {
		out[position] = 0
	}
	for i := 1; i < n; i++ {
		out[i] = min(out[i], out[i-1]+1)
	}
	for i := n - 2; i >= 0; i-- {
		out[i] = min(out[i], out[i+1]+1)
	}
	return out
}

// resolve returns the selected chunks in disk order, and their stages. It reads only the leaves that have any.
func (c *comparison) resolve(ctx context.Context, base Disk, byPosition []stage) (refs []chunk.Ref, stages []stage, err error) {
	var leaves []manifest.SpanRef
	var pending []stage
	for _, leaf := range c.leaves {
		if part := byPosition[:leaf.Count]; slices.Max(part) != notSearched {
			leaves = append(leaves, leaf)
			pending = append(pending, part...)
		}
		byPosition = byPosition[leaf.Count:]
	}
	err = base.eachChunk(ctx, leaves, func(_ int64, ref chunk.Ref) {
		if pending[0] != notSearched {
			refs = append(refs, ref)
			stages = append(stages, pending[0])
		}
		pending = pending[1:]
	})
	return refs, stages, err
}
