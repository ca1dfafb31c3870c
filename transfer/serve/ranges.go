package serve

import (
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/wire"
)

// Limits on the ranges that clients read directly from the store. A request costs about as much as reading 1 MiB.
const (
	MaxRanges   = 256       // per response
	rangeTarget = 8 << 20   // adjacent frames are joined up to this size, which bounds the cost of a broken connection
	minRange    = 128 << 10 // shorter ranges are sent by the node, which can read across gaps
)

// Range is a contiguous run of whole frames in a pack, so reading it reveals no other data.
type Range struct {
	First  index.Location // location of the first frame
	Length int64          // total bytes
	Frames []wire.RangeFrame
}

// Ranges returns the ranges that a client can read directly from the store to get the wanted chunks. A frame qualifies
// if at least half of it is wanted and may returns true for all its chunks. The result is in storage order, and limited
// to the MaxRanges longest ranges. Use Frames for the remaining chunks.
func Ranges(v Holding, want []chunk.ID, may func(chunk.ID) bool) ([]Range, error) {
	frames, _, err := locate(v, want)
	if err != nil {
		return nil, fmt.Errorf("look up requested chunks: %w", err)
	}
	o := Options{Whole: OnlyThose(may)}
	if err := o.selectWhole(frames); err != nil {
		return nil, fmt.Errorf("look up requested chunks: %w", err)
	}
	var ranges []Range
	for _, p := range frames {
		if len(p.refs) == 0 || p.loc.Kind != pack.Data || p.loc.Pack.IsZero() {
			continue
		}
		f := wire.RangeFrame{Stored: p.loc.FrameStored, Refs: p.refs}
		if n := len(ranges); n > 0 && ranges[n-1].canAppend(p.loc) {
			ranges[n-1].Length += int64(f.Stored)
			ranges[n-1].Frames = append(ranges[n-1].Frames, f)
			continue
		}
		ranges = append(ranges, Range{p.loc, int64(f.Stored), []wire.RangeFrame{f}})
	}
	return longest(slices.DeleteFunc(ranges, func(r Range) bool { return r.Length < minRange })), nil
}

// Beside returns the wanted chunks that are in none of the ranges.
func Beside(ranges []Range, want []chunk.ID) []chunk.ID {
	held := idmap.Make[bool](len(want))
	for _, x := range ranges {
		wire.AddChunks(held, x.Frames)
	}
	return slices.DeleteFunc(slices.Clone(want), func(id chunk.ID) bool { return held.Has(id) })
}

// canAppend reports whether a frame directly follows the range and fits within rangeTarget.
func (r *Range) canAppend(loc index.Location) bool {
	f := r.First
	return f.Kind == loc.Kind && f.Epoch == loc.Epoch && f.Pack == loc.Pack && f.FrameOffset+r.Length == loc.FrameOffset &&
		r.Length+int64(loc.FrameStored) <= rangeTarget
}

// longest returns the MaxRanges longest ranges, in their original order.
func longest(ranges []Range) []Range {
	if len(ranges) <= MaxRanges {
		return ranges
	}
	lengths := make([]int64, 0, len(ranges))
	for _, r := range ranges {
		lengths = append(lengths, r.Length)
	}
	slices.Sort(lengths)
	rest := lengths[len(lengths)-MaxRanges:]
	least, ties := rest[0], 0 // ties: how many ranges of length least to keep
	for ties < len(rest) && rest[ties] == least {
		ties++
	}
	return slices.DeleteFunc(ranges, func(r Range) bool {
		if r.Length == least {
			ties--
			return ties < 0
		}
		return r.Length < least
	})
}
