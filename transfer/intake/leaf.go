package intake

import (
	"context"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// Limits on leaves that wait for chunks. A client that sends each leaf after its chunks has only about one waiting per
// batch and worker.
const (
	maxPending      = 1024
	maxPendingBytes = 32 << 20
)

// pending is a leaf that refers to chunks that have not arrived yet.
type pending struct {
	span    int64
	node    []byte
	missing map[chunk.ID]struct{}
}

// leaf accepts the manifest leaf of a span. The span is finished as soon as all its chunks are known.
func (s *Session) leaf(ctx context.Context, span int64, node []byte) error {
	leaf, err := s.decodeLeaf(span, node)
	if err != nil {
		return err
	}
	if s.isDone(span, digest.Of(node)) {
		return nil
	}
	refs := leaf.Distinct()
	old, err := s.fromBases(refs)
	if err != nil {
		return err
	}
	wait, err := s.deferLeaf(span, node, refs, old)
	if err != nil || wait {
		return err
	}
	return s.finish(ctx, span, leaf, node, old)
}

func (s *Session) decodeLeaf(span int64, node []byte) (*manifest.Leaf, error) {
	if span >= s.shape.Spans() {
		return nil, fmt.Errorf("%w: span %d of a disk of %d", ErrLeaf, span, s.shape.Spans())
	}
	leaf, err := manifest.DecodeLeaf(node, s.Params, s.shape.SpanLength(span))
	if err != nil {
		return nil, fmt.Errorf("%w: span %d: %w", ErrLeaf, span, err)
	}
	return leaf, nil
}

func (s *Session) isDone(span int64, id chunk.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, ok := s.done[span]
	return ok && f.leaf.ID == id
}

// deferLeaf adds the leaf to s.pending if one of its chunks is neither in old nor stored, and reports whether it did.
// No wake-up is lost, because a chunk is stored before frameStored checks for leaves that wait for it.
func (s *Session) deferLeaf(span int64, node []byte, refs []chunk.Ref, old baseFrames) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropPending(span)
	missing, err := s.repo.missingChunks(refs, old)
	if err != nil {
		return false, err
	}
	if len(missing) == 0 {
		return false, nil
	}
	if len(s.pending) >= maxPending || s.pendingBytes+len(node) > maxPendingBytes {
		return false, fmt.Errorf("%w: %d leaves of %d bytes", ErrPending, len(s.pending), s.pendingBytes)
	}
	s.pending[span] = &pending{span: span, node: append([]byte(nil), node...), missing: missing}
	s.pendingBytes += len(node)
	for id := range missing {
		s.waiting[id] = append(s.waiting[id], span)
	}
	return true, nil
}

// dropPending removes the span's pending leaf, if any. The caller must hold s.mu.
func (s *Session) dropPending(span int64) {
	p, ok := s.pending[span]
	if !ok {
		return
	}
	delete(s.pending, span)
	s.pendingBytes -= len(p.node)
	for id := range p.missing {
		if left := without(s.waiting[id], span); len(left) > 0 {
			s.waiting[id] = left
		} else {
			delete(s.waiting, id)
		}
	}
}

func without(spans []int64, span int64) []int64 {
	var left []int64
	for _, other := range spans {
		if other != span {
			left = append(left, other)
		}
	}
	return left
}

// frameStored counts a newly stored frame and finishes the leaves that waited for it.
func (s *Session) frameStored(refs []chunk.Ref, stored int64) error {
	for _, p := range s.resolve(refs, stored) {
		leaf, err := s.decodeLeaf(p.span, p.node)
		if err != nil {
			return err
		}
		old, err := s.fromBases(leaf.Distinct())
		if err != nil {
			return err
		}
		// Another request already accepted this leaf, so canceling the current one must not lose it.
		if err := s.finish(s.lifetime, p.span, leaf, p.node, old); err != nil {
			return err
		}
	}
	return nil
}

// resolve counts the stored bytes and marks refs as arrived. It removes and returns the pending leaves that no longer
// lack a chunk.
func (s *Session) resolve(refs []chunk.Ref, stored int64) []*pending {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted += stored
	var ready []*pending
	for _, ref := range refs {
		for _, span := range s.waiting[ref.ID] {
			p := s.pending[span]
			delete(p.missing, ref.ID)
			if len(p.missing) == 0 {
				ready = append(ready, p)
				delete(s.pending, span)
				s.pendingBytes -= len(p.node)
			}
		}
		delete(s.waiting, ref.ID)
	}
	return ready
}

// finish stores a leaf whose chunks all exist, and the table leaf that lists their frames.
func (s *Session) finish(ctx context.Context, span int64, leaf *manifest.Leaf, node []byte, old baseFrames) error {
	table, err := manifest.NewTableLeaf(leaf, func(ref chunk.Ref) (manifest.Frame, error) { return s.frameOf(span, ref, old) })
	if err != nil {
		return err
	}
	tableNode, parts, err := table.Encode(leaf)
	if err != nil {
		return fmt.Errorf("%w: span %d: %w", ErrLeaf, span, err)
	}
	for _, n := range append(parts, node, tableNode) {
		if err := s.repo.addNode(ctx, digest.Of(n), n); err != nil {
			return fmt.Errorf("store leaf of span %d: %w", span, err)
		}
	}
	used := table.Used(leaf)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done[span] = finished{
		leaf:  manifest.SpanRef{Span: span, ID: digest.Of(node), Sums: leaf.Sums()},
		table: manifest.SpanRef{Span: span, ID: digest.Of(tableNode), Sums: table.Sums()},
		used:  used,
	}
	s.unlisted[span] = struct{}{}
	return nil
}

// frameOf returns a frame that holds the chunk. It prefers this upload's frames to those of base versions.
func (s *Session) frameOf(span int64, ref chunk.Ref, old baseFrames) (manifest.Frame, error) {
	f, ok, err := s.repo.frame(ref.ID)
	if ok || err != nil {
		return f, err
	}
	if base := old[ref.ID]; base != nil {
		s.repo.reused.Store(true)
		return *base, nil
	}
	return f, &UnresolvedError{Span: span, Chunk: ref.ID}
}
