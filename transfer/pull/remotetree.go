package pull

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

const (
	// wholeTreeChunks is the size of the largest manifest that a RemoteTree fetches in full, to save a round trip: 70 KB.
	wholeTreeChunks = 2048
	// leavesPerRequest leaves take about 3 MB, and describe up to 2 GiB of a disk.
	leavesPerRequest = 32
)

// RemoteTree is a manifest.Getter for the manifest of a PartSource. It holds the outline, and fetches a leaf only when that
// is read and the base manifest lacks it. The same request brings the next lacking leaves, so reads should follow the
// order of the spans. It is not safe for concurrent use, except for Received.
type RemoteTree struct {
	Outline
	src  PartSource
	base manifest.Getter

	// Skip, if set, excludes the spans whose leaves the caller will not read from being fetched ahead.
	Skip func(manifest.SpanRef) bool

	outline  map[chunk.ID][]byte // includes the leaves of a small disk
	leaves   map[chunk.ID][]byte // of the last request
	next     int                 // index in Spans at which the last request has ended
	received atomic.Int64
}

// OpenRemoteTree fetches and verifies the outline of the manifest with the given root. base may be nil, and is not trusted.
func OpenRemoteTree(ctx context.Context, src PartSource, root chunk.ID, base manifest.Getter) (*RemoteTree, error) {
	t := &RemoteTree{src: src, base: base, outline: map[chunk.ID][]byte{}, leaves: map[chunk.ID][]byte{}}
	err := src.Outline(ctx, wholeTreeChunks, func(in NodeReader) (err error) {
		keep := t.keepIn(t.outline)
		t.Outline, err = ReadOutline(ctx, in, root, keep, keep)
		return err
	})
	return t, classify(err)
}

// Received returns the bytes of the nodes that were fetched.
func (t *RemoteTree) Received() int64 { return t.received.Load() }

// isComplete reports whether the leaves came with the outline.
func (t *RemoteTree) isComplete() bool { return len(t.Spans) == 0 || t.outline[t.Spans[0].ID] != nil }

func (t *RemoteTree) keepIn(nodes map[chunk.ID][]byte) KeepFunc {
	return func(id chunk.ID, node []byte) {
		t.received.Add(int64(len(node)))
		nodes[id] = bytes.Clone(node)
	}
}

// Node implements manifest.Getter. The bytes stay valid.
func (t *RemoteTree) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	if node := t.local(ctx, id); node != nil {
		return node, nil
	}
	first := t.indexOf(id)
	if first < 0 {
		return nil, fmt.Errorf("%w: it has no node %s", manifest.ErrInvalid, id.Short())
	}

	clear(t.leaves)
	wanted := []manifest.SpanRef{t.Spans[first]}
	for t.next = first + 1; t.next < len(t.Spans) && len(wanted) < leavesPerRequest; t.next++ {
		ref := t.Spans[t.next]
		repeated := slices.ContainsFunc(wanted, func(w manifest.SpanRef) bool { return w.ID == ref.ID })
		if !repeated && (t.Skip == nil || !t.Skip(ref)) && t.local(ctx, ref.ID) == nil {
			wanted = append(wanted, ref)
		}
	}
	if err := FetchLeaves(ctx, t.src, wanted, t.keepIn(t.leaves)); err != nil {
		return nil, err
	}
	return t.leaves[id], nil
}

// local returns a verified node that needs no request, or nil.
func (t *RemoteTree) local(ctx context.Context, id chunk.ID) []byte {
	if node := t.outline[id]; node != nil {
		return node
	}
	if node := t.leaves[id]; node != nil || t.base == nil {
		return node
	}
	if node, err := t.base.Node(ctx, id); err == nil && digest.Of(node) == id {
		return node
	}
	return nil
}

// indexOf returns the index of a span with the given leaf, or -1. It prefers the spans after those of the last request.
func (t *RemoteTree) indexOf(id chunk.ID) int {
	for n := range t.Spans {
		if i := (t.next + n) % len(t.Spans); t.Spans[i].ID == id {
			return i
		}
	}
	return -1
}
