package lazy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sort"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

// Source is a pull.Source that can send parts of a manifest. After a failure it may call read again, with a new stream.
type Source interface {
	pull.Source
	// Outline sends the nodes of manifest.Outline, or the whole manifest if that has at most maxChunks chunks.
	Outline(ctx context.Context, maxChunks int64, read func(pull.NodeReader) error) error
	// Leaves sends the leaves of the spans, in that order.
	Leaves(ctx context.Context, spans []int64, read func(pull.NodeReader) error) error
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
func readOutline(ctx context.Context, nodes *nodeStream, root chunk.ID, keep func(chunk.ID, []byte)) (o outline, err error) {
	if o.root, err = manifest.Open(ctx, nodes, root); err != nil {
		return o, err
	}
	chunks := 0
	whole := false
	err = manifest.Refs(ctx, nodes, o.root, func(ref manifest.SpanRef) error {
		if len(o.spans) == 0 {
			whole = nodes.continuesWith(ref.ID)
		}
		o.spans = append(o.spans, span{ref, chunks})
		chunks += int(ref.Count)
		if !whole {
			return nil
		}
		return nodes.takeLeaf(ctx, ref.ID, keep)
	})
	if err != nil {
		return o, err
	}
	return o, nodes.end()
}

// nodeStream reads tree nodes that arrive in the order in which they are needed.
type nodeStream struct {
	in pull.NodeReader

	peeked bool // node and err are the next result
	node   []byte
	id     chunk.ID
	err    error
}

func (s *nodeStream) peek() {
	if !s.peeked {
		s.node, s.err = s.in.Next()
		s.id = digest.Of(s.node)
		s.peeked = true
	}
}

// continuesWith reports whether the next node has the given id.
func (s *nodeStream) continuesWith(id chunk.ID) bool {
	s.peek()
	return s.err == nil && s.id == id
}

// Node implements manifest.Getter. It fails unless the next node is the requested one.
func (s *nodeStream) Node(_ context.Context, id chunk.ID) ([]byte, error) {
	switch {
	case s.continuesWith(id):
		s.peeked = false
		return s.node, nil
	case s.err == nil:
		return nil, fmt.Errorf("%w: %w: %s", pull.ErrVerification, manifest.ErrDamaged, id.Short())
	case errors.Is(s.err, io.EOF): // a walk would mistake io.EOF for the end of the tree
		return nil, io.ErrUnexpectedEOF
	}
	return nil, s.err
}

func (s *nodeStream) takeLeaf(ctx context.Context, id chunk.ID, keep func(chunk.ID, []byte)) error {
	node, err := s.Node(ctx, id)
	if err == nil {
		keep(id, node)
	}
	return err
}

// end checks that no node follows. Reading to the end also lets the connection be used again.
func (s *nodeStream) end() error {
	s.peek()
	switch {
	case s.err == nil:
		return fmt.Errorf("%w: %w: unexpected node %s", pull.ErrVerification, manifest.ErrDamaged, s.id.Short())
	case errors.Is(s.err, io.EOF):
		return nil
	}
	return s.err
}
