package delta

import (
	"cmp"
	"context"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// class says what became of a base chunk.
type class uint8

const (
	replaced class = iota // it was in the window, and the target does not have it
	dropped               // it was elsewhere, and the target does not have it
	kept                  // the target has it too
	ignored               // it repeats an earlier one, or is too long for a delta
)

// comparison relates the chunks of a window of the target to those of the base. A position counts the base's chunks in
// the searched spans.
type comparison struct {
	window []key  // the target's chunks in the window's changed spans, in disk order
	keys   keySet // the same
	uses   []uses // by slot in keys

	leaves  []manifest.SpanRef // of the base, in disk order
	classes []class            // by position
	growth  int                // how many more chunks the target has in the searched spans
}

// uses counts how often each disk has a chunk.
type uses struct {
	base, target int32
	position     int32 // of the base's first use
}

// usesOf returns nil for a chunk that the window does not have.
func (c *comparison) usesOf(k key) *uses {
	if i := c.keys.slot(k); c.keys[i] == k {
		return &c.uses[i]
	}
	return nil
}

// compare reads the manifests of a window, and with wide also those of its surroundings. That takes up to 30 MiB.
func compare(ctx context.Context, base, target Disk, w Window, wide bool) (*comparison, error) {
	own, err := changedIn(ctx, base, target, w)
	if err != nil {
		return nil, err
	}
	before, after := leavesOf(own)
	c := &comparison{keys: newKeySet(chunksIn(after)), window: make([]key, 0, chunksIn(after))}
	c.uses = make([]uses, len(c.keys))
	err = target.eachChunk(ctx, after, func(_ int64, ref chunk.Ref) {
		k := keyOf(ref)
		c.window = append(c.window, k)
		c.keys.add(k)
		c.usesOf(k).target++
	})
	if err != nil || len(c.window) == 0 {
		return c, err
	}

	var others []spanPair
	if wide {
		others, err = surroundings(ctx, base, target, own)
	}
	if err == nil && len(others) > minScopeSpans {
		var added int
		added, err = c.countAbsent(ctx, base, before)
		others = others[:min(len(others), minScopeSpans+spansPerChunk*added)]
	}
	if err != nil {
		return nil, err
	}
	return c, c.classify(ctx, base, target, own, others)
}

// countAbsent counts the distinct chunks of the window that are not in some leaves of the base.
func (c *comparison) countAbsent(ctx context.Context, base Disk, leaves []manifest.SpanRef) (n int, err error) {
	present := make([]bool, len(c.keys))
	err = base.eachChunk(ctx, leaves, func(_ int64, ref chunk.Ref) { present[c.keys.slot(keyOf(ref))] = true })
	for i, k := range c.keys {
		if k != 0 && !present[i] {
			n++
		}
	}
	return n, err
}

// classify fills in the base's side. own are the changed spans of the window.
func (c *comparison) classify(ctx context.Context, base, target Disk, own, others []spanPair) error {
	bySpan := func(a, b spanPair) int { return cmp.Compare(a.span, b.span) }
	slices.SortFunc(others, bySpan)
	_, after := leavesOf(others)
	elsewhere := newKeySet(chunksIn(after))
	err := target.eachChunk(ctx, after, func(_ int64, ref chunk.Ref) {
		if u := c.usesOf(keyOf(ref)); u != nil {
			u.target++
		} else {
			elsewhere.add(keyOf(ref))
		}
	})
	if err != nil {
		return err
	}

	spans := slices.Concat(own, others)
	slices.SortFunc(spans, bySpan)
	for _, p := range spans {
		c.growth += int(p.after.Count - p.before.Count)
	}
	c.leaves, _ = leavesOf(spans)
	c.classes = make([]class, 0, chunksIn(c.leaves))
	seen := newKeySet(chunksIn(c.leaves))
	return base.eachChunk(ctx, c.leaves, func(span int64, ref chunk.Ref) {
		for spans[0].span < span {
			spans = spans[1:]
		}
		unchanged := !spans[0].changed()
		k := keyOf(ref)
		u := c.usesOf(k)
		if u != nil {
			u.addBase(len(c.classes), unchanged)
		}
		kind := dropped
		switch {
		case !seen.add(k) || ref.Length > maxBaseBytes:
			kind = ignored
		case unchanged || u != nil || elsewhere.has(k):
			kind = kept
		case own[0].span <= span && span <= own[len(own)-1].span:
			kind = replaced
		}
		c.classes = append(c.classes, kind)
	})
}

func (u *uses) addBase(position int, alsoInTarget bool) {
	if u.base == 0 {
		u.position = int32(position)
	}
	u.base++
	if alsoInTarget {
		u.target++
	}
}

// eachRun calls fn for each run of new chunks in the window, with the number of those that occur for the first time.
// before and after are the adjacent chunks, which the base has. They are nil at the ends of the window.
func (c *comparison) eachRun(fn func(before, after *uses, length int)) {
	counted := make([]bool, len(c.keys))
	var before *uses
	length := 0
	for _, k := range c.window {
		i := c.keys.slot(k)
		if u := &c.uses[i]; u.base > 0 {
			if length > 0 {
				fn(before, u, length)
			}
			before, length = u, 0
		} else if !counted[i] {
			counted[i] = true
			length++
		}
	}
	if length > 0 {
		fn(before, nil, length)
	}
}
