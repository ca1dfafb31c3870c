package delta

import (
	"cmp"
	"context"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// The limits of the search beyond a window. They cover 48 GiB of data. In a larger disk, the search leaves out the
// distant and the nearly empty spans.
const (
	scopeSpans    = 768
	scopeChunks   = 2 << 20
	scopeDistance = 1 << 14 // in spans; 1 TiB

	// To keep a small change cheap, the search covers only minScopeSpans, and spansPerChunk for each new chunk.
	minScopeSpans = 32
	spansPerChunk = 4
)

// spanPair is one span of both disks. A disk that has no leaf there gives the zero SpanRef.
type spanPair struct {
	span          int64
	before, after manifest.SpanRef
}

func (p spanPair) changed() bool { return p.before.ID != p.after.ID }

func (p spanPair) chunks() int64 { return max(p.before.Count, p.after.Count) }

// changedIn lists the changed spans of w. The limit matters only for a window that is not from Windows.
func changedIn(ctx context.Context, base, target Disk, w Window) (spans []spanPair, err error) {
	var chunks int64
	err = eachSpan(ctx, base, target, w, func(p spanPair) {
		if p.changed() && chunks < 2*windowChunks {
			chunks += p.chunks()
			spans = append(spans, p)
		}
	})
	return spans, err
}

// surroundings returns the spans to search besides own, which are the changed spans of a window. The likeliest is first.
func surroundings(ctx context.Context, base, target Disk, own []spanPair) ([]spanPair, error) {
	first, last := own[0].span, own[len(own)-1].span
	distance := func(p spanPair) int64 { return max(first-p.span, p.span-last, 0) }
	var changed, unchanged []spanPair
	err := eachSpan(ctx, base, target, Window{max(first-scopeDistance, 0), last + scopeDistance}, func(p spanPair) {
		if p.changed() && distance(p) > 0 {
			changed = append(changed, p)
		} else if !p.changed() && len(unchanged) < 2*scopeDistance {
			unchanged = append(unchanged, p)
		}
	})

	// A file that moved was in a changed span, and one that was kept may be in either kind. So the kinds take turns.
	remoteness := func(p spanPair) float64 { return float64(distance(p)+1) / float64(p.chunks()) }
	kinds := [][]spanPair{changed, unchanged}
	for _, spans := range kinds {
		slices.SortStableFunc(spans, func(a, b spanPair) int { return cmp.Compare(remoteness(a), remoteness(b)) })
	}
	var out []spanPair
	var chunks int64
	for i := range scopeSpans {
		for _, spans := range kinds {
			if i < len(spans) && len(out) < scopeSpans && chunks < scopeChunks {
				out = append(out, spans[i])
				chunks += spans[i].chunks()
			}
		}
	}
	return out, err
}

// leavesOf returns the base's leaves in the spans, and those of the target that differ from them.
func leavesOf(spans []spanPair) (before, after []manifest.SpanRef) {
	for _, p := range spans {
		if !p.before.ID.IsZero() {
			before = append(before, p.before)
		}
		if !p.after.ID.IsZero() && p.changed() {
			after = append(after, p.after)
		}
	}
	return before, after
}

func chunksIn(leaves []manifest.SpanRef) (n int) {
	for _, leaf := range leaves {
		n += int(leaf.Count)
	}
	return n
}

// eachChunk calls fn for each use of a chunk in the leaves.
func (d Disk) eachChunk(ctx context.Context, leaves []manifest.SpanRef, fn func(span int64, ref chunk.Ref)) error {
	return manifest.Chunks(ctx, d.Nodes, d.Root, leaves, fn)
}
