package sample

import (
	"cmp"
	"slices"

	"loggia/transfer/chunk"
)

// Picker takes a sample from a list of chunks, without reading the disk. It picks the lowest ids, so the same list gives
// the same sample, and a span with more chunks is more likely to be in it. The zero value is ready for use.
type Picker struct {
	current Sample   // the chunks of the last span so far
	spans   []Sample // the lowest ids of the spans that have the lowest
}

// Add takes the next chunk. The chunks of a span must be consecutive.
func (p *Picker) Add(span int64, id chunk.ID) {
	if len(p.current) > 0 && p.current[0].Span != span {
		p.endSpan()
	}
	p.current = append(p.current, PointOf(span, id))
}

func (p *Picker) endSpan() {
	slices.SortFunc(p.current, func(a, b Point) int { return cmp.Compare(a.Prefix, b.Prefix) })
	distinct := slices.Compact(p.current)
	p.spans = append(p.spans, slices.Clone(distinct[:min(len(distinct), takenPoints)]))
	slices.SortStableFunc(p.spans, func(a, b Sample) int { return cmp.Compare(a[0].Prefix, b[0].Prefix) })
	p.spans = p.spans[:min(len(p.spans), takenSpans)]
	p.current = p.current[:0]
}

// Sample returns up to 32 points.
func (p *Picker) Sample() (s Sample) {
	if len(p.current) > 0 {
		p.endSpan()
	}
	for _, points := range p.spans {
		s = append(s, points[:min(len(points), takenPoints/len(p.spans))]...)
	}
	return s
}
