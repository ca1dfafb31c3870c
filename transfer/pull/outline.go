package pull

import (
	"context"
	"errors"
	"fmt"
	"io"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// PartSource can send parts of a manifest. After a failure it may call read again, with a new stream.
type PartSource interface {
	// Outline sends the nodes of manifest.Outline, or the whole manifest if that has at most maxChunks chunks.
	Outline(ctx context.Context, maxChunks int64, read func(NodeReader) error) error
	// Leaves sends the leaves of the spans, in that order.
	Leaves(ctx context.Context, spans []int64, read func(NodeReader) error) error
}

// Outline is all of a manifest except its leaves.
type Outline struct {
	Root  manifest.Root
	Spans []manifest.SpanRef // ascending; all others are holes
}

// KeepFunc receives a verified node, whose bytes are valid until it returns.
type KeepFunc func(id chunk.ID, node []byte)

// ReadOutline verifies a response of PartSource.Outline. It passes the root and the inner nodes to keepInner, which may be
// nil, and any leaves to keepLeaf.
func ReadOutline(ctx context.Context, in NodeReader, root chunk.ID, keepInner, keepLeaf KeepFunc) (o Outline, err error) {
	nodes := &nodeStream{in: in, keepInner: keepInner}
	if o.Root, err = manifest.Open(ctx, nodes, root); err != nil {
		return o, err
	}
	whole := false
	err = manifest.Refs(ctx, nodes, o.Root, func(ref manifest.SpanRef) error {
		if len(o.Spans) == 0 {
			whole = nodes.continuesWith(ref.ID)
		}
		o.Spans = append(o.Spans, ref)
		if !whole {
			return nil
		}
		return nodes.take(ref.ID, keepLeaf)
	})
	if err != nil {
		return o, err
	}
	return o, nodes.end()
}

// FetchLeaves requests the leaves of some spans, verifies them and passes them to keep.
func FetchLeaves(ctx context.Context, src PartSource, spans []manifest.SpanRef, keep KeepFunc) error {
	numbers := make([]int64, len(spans))
	for i, s := range spans {
		numbers[i] = s.Span
	}
	return src.Leaves(ctx, numbers, func(in NodeReader) error {
		nodes := &nodeStream{in: in}
		for _, s := range spans {
			if err := nodes.take(s.ID, keep); err != nil {
				return err
			}
		}
		return nodes.end()
	})
}

// nodeStream reads tree nodes that arrive in the order in which they are needed.
type nodeStream struct {
	in        NodeReader
	keepInner KeepFunc // receives the results of Node; may be nil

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
	if err := s.take(id, s.keepInner); err != nil {
		return nil, err
	}
	return s.node, nil
}

// take consumes the next node, which must have the given id, and passes it to keep unless that is nil.
func (s *nodeStream) take(id chunk.ID, keep KeepFunc) error {
	switch {
	case s.continuesWith(id):
		s.peeked = false
		if keep != nil {
			keep(id, s.node)
		}
		return nil
	case s.err == nil:
		return fmt.Errorf("%w: %w: %s", ErrVerification, manifest.ErrDamaged, id.Short())
	case errors.Is(s.err, io.EOF): // a walk would mistake io.EOF for the end of the tree
		return io.ErrUnexpectedEOF
	}
	return s.err
}

// end checks that no node follows. Reading to the end also lets the connection be used again.
func (s *nodeStream) end() error {
	s.peek()
	switch {
	case s.err == nil:
		return fmt.Errorf("%w: %w: unexpected node %s", ErrVerification, manifest.ErrDamaged, s.id.Short())
	case errors.Is(s.err, io.EOF):
		return nil
	}
	return s.err
}
