package repository

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
)

// nodeFrame is the uncompressed size at which a frame of nodes is closed. It is small because nodes are usually read
// singly and hardly compress.
const nodeFrame = 256 << 10

type nodeFramer struct {
	w       *Writer
	writing *semaphore.Weighted // held while adding or sealing; acquire before mu

	mu    sync.Mutex // guards the fields below; never held while blocking
	plain []byte
	refs  []chunk.Ref
	at    map[chunk.ID][2]int // start and end offsets in plain
}

func newNodeFramer(w *Writer) *nodeFramer {
	return &nodeFramer{w: w, writing: semaphore.NewWeighted(1), at: make(map[chunk.ID][2]int)}
}

// PutNode stores a tree node under its digest unless it already exists. The node is durable after Flush. PutNode is a
// manifest.PutFunc.
func (w *Writer) PutNode(ctx context.Context, id chunk.ID, node []byte) error {
	if digest.Of(node) != id {
		return fmt.Errorf("%w: node %s", ErrDamaged, id.Short())
	}
	if exists, err := w.Has(id); exists || err != nil {
		return err
	}
	return w.nodes.add(ctx, id, node)
}

func (n *nodeFramer) add(ctx context.Context, id chunk.ID, node []byte) error {
	if err := n.writing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer n.writing.Release(1)
	if n.has(id) {
		return nil
	}
	if len(n.plain) > 0 && len(n.plain)+len(node) > nodeFrame {
		if err := n.seal(ctx); err != nil {
			return err
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.at[id] = [2]int{len(n.plain), len(n.plain) + len(node)}
	n.plain = append(n.plain, node...)
	n.refs = append(n.refs, chunk.Ref{ID: id, Length: uint32(len(node))})
	return nil
}

// seal turns the collected nodes into a frame. The caller must hold n.writing.
func (n *nodeFramer) seal(ctx context.Context) error {
	if len(n.plain) == 0 {
		return nil
	}
	stored, h, err := frame.Encode(nil, n.plain, n.w.opts.Encoder)
	if err != nil {
		return fmt.Errorf("frame nodes: %w", err)
	}
	if err := n.w.Add(ctx, pack.Nodes, 0, stored, frame.ID(stored), h.Plain, n.refs); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.plain = n.plain[:0]
	n.refs = n.refs[:0]
	clear(n.at)
	return nil
}

func (n *nodeFramer) flush(ctx context.Context) error {
	if err := n.writing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer n.writing.Release(1)
	return n.seal(ctx)
}

func (n *nodeFramer) has(id chunk.ID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, ok := n.at[id]
	return ok
}

func (n *nodeFramer) get(id chunk.ID) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	at, ok := n.at[id]
	if !ok {
		return nil
	}
	return slices.Clone(n.plain[at[0]:at[1]])
}
