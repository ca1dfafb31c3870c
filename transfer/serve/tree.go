package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
)

// NodeWriter receives the nodes of a tree, as wire.Writer does. It must not retain node.
type NodeWriter interface {
	Node(node []byte) error
}

// Tree sends every node of a manifest, verified, in the order of manifest.Nodes.
func Tree(ctx context.Context, g manifest.Getter, root chunk.ID, w NodeWriter) error {
	r, err := manifest.Open(ctx, g, root)
	if err != nil {
		return fmt.Errorf("send manifest: %w", err)
	}
	err = manifest.Nodes(ctx, g, r, func(_ chunk.ID, node []byte) error { return w.Node(node) })
	if err != nil {
		return fmt.Errorf("send manifest: %w", err)
	}
	return nil
}

// Outline sends the nodes of manifest.Outline, verified. If the disk has at most maxChunks chunks, it is the same as Tree.
func Outline(ctx context.Context, g manifest.Getter, root chunk.ID, maxChunks int64, w NodeWriter) error {
	r, err := manifest.Open(ctx, g, root)
	if err != nil {
		return fmt.Errorf("send manifest: %w", err)
	}
	walk := manifest.Outline
	if r.Chunks <= maxChunks {
		walk = manifest.Nodes
	}
	if err := walk(ctx, g, r, func(_ chunk.ID, node []byte) error { return w.Node(node) }); err != nil {
		return fmt.Errorf("send manifest: %w", err)
	}
	return nil
}

// Leaves sends the leaves of some spans, verified. It returns manifest.ErrNoLeaf for a span that has none.
func Leaves(ctx context.Context, g manifest.Getter, root chunk.ID, spans []int64, w NodeWriter) error {
	r, err := manifest.Open(ctx, g, root)
	if err == nil {
		err = manifest.LeafNodes(ctx, g, r, spans, func(_ chunk.ID, node []byte) error { return w.Node(node) })
	}
	if err != nil {
		return fmt.Errorf("send manifest: %w", err)
	}
	return nil
}

// Beginning handles a request that includes a disk's root. It sends as many nodes of manifest.Beginning as fit in one
// frame, because the client would request them next, at one round trip per level.
//
// It returns the ids in want that it did not send. That is all of them if want lacks the root or the nodes are
// unreadable, in which case Frames reports the problem. Errors come from w or ctx.
func Beginning(ctx context.Context, g manifest.Getter, root, table chunk.ID, want []chunk.ID,
	o Options, w FrameWriter) (left []chunk.ID, err error) {
	if !slices.Contains(want, root) {
		return want, nil
	}
	ids, err := manifest.Beginning(ctx, g, root, table)
	if err != nil {
		return want, ctx.Err()
	}

	mem, err := o.Pool.Get(ctx, frame.DefaultTarget+frame.Bound(frame.DefaultTarget))
	if err != nil {
		return want, fmt.Errorf("allocate memory for the beginning of a disk: %w", err)
	}
	defer mem.Release()

	plain, room := mem.Bytes()[:0:frame.DefaultTarget], mem.Bytes()[frame.DefaultTarget:]
	sent := map[chunk.ID]bool{}
	var refs []chunk.Ref
	for _, id := range ids {
		if sent[id] {
			continue
		}
		node, err := g.Node(ctx, id)
		if err != nil {
			return want, ctx.Err()
		}
		if len(plain)+len(node) > cap(plain) {
			break
		}
		plain = append(plain, node...)
		sent[id] = true
		refs = append(refs, chunk.Ref{ID: id, Length: uint32(len(node))})
	}

	stored, _, err := frame.Encode(room[:0], plain, o.Encoder)
	if err != nil {
		return want, err
	}
	return slices.DeleteFunc(slices.Clone(want), func(id chunk.ID) bool { return sent[id] }), w.Frame(refs, stored)
}

// ErrNotInDisk is returned for a chunk that is not in the span that the client specified.
var ErrNotInDisk = errors.New("chunk is not in the disk")

// Ask is a client's request for chunks of one span.
type Ask struct {
	Span int64
	IDs  []chunk.ID
}

// MaxSpans limits the spans whose chunk ids one Wanted call keeps in memory, at about 50 bytes per chunk.
const MaxSpans = 32

// Wanted checks that each requested chunk is in its stated span, because a client may read only chunks of the disk that
// it is authorized for. It returns the distinct ids in request order. may reports whether a chunk is in one of the
// first MaxSpans requested spans, and so may be sent along with them. The error is ErrNotInDisk, also for a span that
// does not exist, or an error from reading the manifest.
func Wanted(ctx context.Context, g manifest.Getter, root manifest.Root,
	requests []Ask) (ids []chunk.ID, may func(chunk.ID) bool, err error) {
	it := manifest.Leaves(g, root)
	seen := make(map[chunk.ID]struct{})
	var spans []map[chunk.ID]struct{}
	var held map[chunk.ID]struct{}
	last := int64(-1)

	for _, a := range requests {
		if a.Span != last || held == nil {
			if held, err = chunksOf(ctx, it, a.Span); err != nil {
				return nil, nil, err
			}
			last = a.Span
			if len(spans) < MaxSpans {
				spans = append(spans, held)
			}
		}

		for _, id := range a.IDs {
			if _, ok := held[id]; !ok {
				return nil, nil, fmt.Errorf("%w: %s in span %d", ErrNotInDisk, id.Short(), a.Span)
			}
			if _, twice := seen[id]; !twice {
				seen[id] = struct{}{}
				ids = append(ids, id)
			}
		}
	}

	return ids, func(id chunk.ID) bool {
		return slices.ContainsFunc(spans, func(span map[chunk.ID]struct{}) bool { _, ok := span[id]; return ok })
	}, nil
}

// OnlyThose returns an Options.Whole function that accepts a frame if may returns true for all its chunks.
func OnlyThose(may func(chunk.ID) bool) func(refs []chunk.Ref) bool {
	return func(refs []chunk.Ref) bool {
		return !slices.ContainsFunc(refs, func(r chunk.Ref) bool { return !may(r.ID) })
	}
}

func chunksOf(ctx context.Context, it *manifest.Iterator, span int64) (map[chunk.ID]struct{}, error) {
	it.SeekSpan(span)
	ref, leaf, err := it.Next(ctx)
	if err == nil && ref.Span != span || errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: span %d", ErrNotInDisk, span)
	}
	if err != nil {
		return nil, fmt.Errorf("read manifest: %w", err)
	}
	ids := make(map[chunk.ID]struct{}, len(leaf.Entries))
	for _, e := range leaf.Entries {
		if !e.Hole() {
			ids[e.ID] = struct{}{}
		}
	}
	return ids, nil
}
