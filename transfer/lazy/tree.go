package lazy

import (
	"context"
	"sort"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

// Source is a pull.Source that can send parts of a manifest.
type Source interface {
	pull.Source
	pull.PartSource
}

// smallDiskChunks is the size of the largest manifest that Open reads in full: 4.2 MB, for about 3 GB of data. Reads of
// such a disk never wait a round trip for a leaf.
const smallDiskChunks = 120_000

// span is a span with data, as the outline describes it.
type span struct {
	manifest.SpanRef
	first int // the number of its first chunk in the disk
}

// outline is all of a manifest except its leaves. It is verified and immutable.
type outline struct {
	root  manifest.Root
	spans []span // ascending; all others are holes
}

func (o *outline) start(s span) int64 { return s.Span * o.root.Shape().Span }

func (o *outline) end(s span) int64 { return o.start(s) + o.root.Shape().SpanLength(s.Span) }

// hasHoles reports whether a span has holes beside its data.
func (o *outline) hasHoles(s span) bool { return s.Bytes < o.root.Shape().SpanLength(s.Span) }

// overlapping returns the spans that have bytes in [start, end).
func (o *outline) overlapping(start, end int64) []span {
	if start >= end {
		return nil
	}
	rest := o.spans[sort.Search(len(o.spans), func(i int) bool { return o.end(o.spans[i]) > start }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return o.start(rest[i]) >= end })]
}

// holding returns the spans that have the chunks of a run.
func (o *outline) holding(r run) []span {
	rest := o.spans[sort.Search(len(o.spans), func(i int) bool { return o.spans[i].first > r.first })-1:]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].first >= r.end() })]
}

// readOutline verifies a stream that holds an outline or a whole manifest, and passes its leaves to keep.
func readOutline(ctx context.Context, in pull.NodeReader, root chunk.ID, keep pull.KeepFunc) (outline, error) {
	read, err := pull.ReadOutline(ctx, in, root, nil, keep)
	o := outline{root: read.Root}
	chunks := 0
	for _, ref := range read.Spans {
		o.spans = append(o.spans, span{ref, chunks})
		chunks += int(ref.Count)
	}
	return o, err
}
