package manifest

import (
	"context"
	"errors"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/internal/verified"
)

// Constants and limits of format version 1 (docs/reference/formats/repository.md).
const (
	Version = 1

	Fanout    = 256
	MaxLength = 64 << 40 // bytes of a disk
	MaxHeight = 3        // levels of inner nodes
	MaxNode   = 1 << 20  // bytes of one node

	MaxFrameChunks = 4096      // chunks of one frame in a table
	MaxFramePlain  = 4 << 20   // plain bytes of one frame
	maxParts       = 64        // continuations of one table leaf
	maxPartBytes   = 512 << 10 // bytes of frames in one node of a table
)

const (
	magicRoot       = "LgMr"
	magicInner      = "LgMi"
	magicLeaf       = "LgMl"
	magicTable      = "LgTr"
	magicTableInner = "LgTi"
	magicTableLeaf  = "LgTl"
	magicTablePart  = "LgTp"
	headerSize      = 5 // magic and version
)

// Errors for a rejected node or tree.
var (
	// ErrDamaged means that a node does not match its digest.
	ErrDamaged = errors.New("manifest node is damaged")
	// ErrInvalid means that a node is malformed, not canonically encoded or inconsistent with its position in the tree.
	ErrInvalid = errors.New("invalid manifest")
	// ErrVersion means that the node's format is newer than this release supports.
	ErrVersion = errors.New("unknown manifest version")
	// ErrLimit means that a length or count exceeds the format's limits.
	ErrLimit = errors.New("manifest limit exceeded")
)

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// Getter reads nodes by digest. Node is called concurrently if the caller of this package reads concurrently. Neither
// side may modify the returned bytes. This package verifies them.
type Getter interface {
	Node(ctx context.Context, id chunk.ID) ([]byte, error)
}

// Prefetcher is a Getter that can load several nodes with few requests. Walks over whole trees use it.
type Prefetcher interface {
	Getter
	// Prefetch caches a prefix of ids and returns its length. It returns 0 if it does nothing or fails. A later call of
	// Node reports the error.
	Prefetch(ctx context.Context, ids []chunk.ID) (n int)
}

// lookahead prefetches the children of one node ahead of a walk.
type lookahead struct {
	get        Prefetcher // nil disables prefetching
	prefetched int        // upcoming children that are already cached
}

func newLookahead(g Getter) lookahead {
	p, _ := g.(Prefetcher)
	return lookahead{get: p}
}

// next must be called before each child is read, and prefetches once the prefetched children are used up. left holds
// that child and its later siblings.
func (a *lookahead) next(ctx context.Context, left []child) {
	a.prefetched--
	if a.get == nil || a.prefetched >= 0 || len(left) < 2 {
		return
	}
	ids := make([]chunk.ID, len(left))
	for i, c := range left {
		ids[i] = c.id
	}
	a.prefetched = max(0, a.get.Prefetch(ctx, ids)-1)
}

// PutFunc stores one node under its digest. It may be called twice with the same node, and must not retain node.
type PutFunc func(ctx context.Context, id chunk.ID, node []byte) error

// Sums holds the totals of a subtree. In a manifest, they are data bytes and chunk entries. In a frame table, they are
// stored bytes and frames, and a frame counts once per span that lists it.
type Sums struct {
	Bytes int64
	Count int64
}

func (s Sums) add(o Sums) Sums { return Sums{s.Bytes + o.Bytes, s.Count + o.Count} }

// SpanRef identifies the leaf of one span.
type SpanRef struct {
	Span int64 // number of the span, from 0
	ID   chunk.ID
	Sums
}

// Shape holds the disk and span lengths in bytes, which determine the structure of a tree.
type Shape struct {
	Length int64
	Span   int64
}

// Spans returns the number of spans, including holes and a short last one.
func (s Shape) Spans() int64 { return (s.Length + s.Span - 1) / s.Span }

// SpanLength returns the length of a span in bytes. Only the last one may be short.
func (s Shape) SpanLength(span int64) int64 { return min(s.Span, s.Length-span*s.Span) }

// Height returns the number of levels of inner nodes above the leaves.
func (s Shape) Height() int {
	h := 0
	for reach := int64(1); reach < s.Spans(); reach *= Fanout {
		h++
	}
	return h
}

func (s Shape) check() error {
	if s.Length < 1 || s.Length > MaxLength {
		return fmt.Errorf("%w: disk of %d bytes", ErrLimit, s.Length)
	}
	if s.Span < 1<<20 || s.Span > 1<<30 || s.Span&(s.Span-1) != 0 || s.Height() > MaxHeight {
		return fmt.Errorf("%w: span of %d bytes", ErrLimit, s.Span)
	}
	return nil
}

// width returns the number of spans under a node of the given level. Leaves are level 0.
func width(level int) int64 { return 1 << (8 * level) }

// fetch reads a node and verifies it against its digest.
func fetch(ctx context.Context, g Getter, id chunk.ID) ([]byte, error) {
	b, err := g.Node(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("read manifest node %s: %w", id.Short(), err)
	}
	if len(b) > MaxNode {
		return nil, fmt.Errorf("%w: node %s of %d bytes", ErrLimit, id.Short(), len(b))
	}
	if _, checked := g.(verified.Nodes); !checked && digest.Of(b) != id {
		return nil, fmt.Errorf("%w: %s", ErrDamaged, id.Short())
	}
	return b, nil
}
