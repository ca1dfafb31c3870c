package repository

import (
	"context"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
)

// Has reports whether the chunk was accepted by Add, was adopted or is in the View.
func (w *Writer) Has(id chunk.ID) (bool, error) {
	if ok, err := w.HasOwn(id); ok || err != nil || w.opts.View == nil {
		return ok, err
	}
	return w.opts.View.Has(id)
}

// HasOwn reports whether the chunk was accepted by Add or adopted.
func (w *Writer) HasOwn(id chunk.ID) (bool, error) {
	if w.nodes.has(id) {
		return true, nil
	}
	w.mu.RLock()
	defer w.mu.RUnlock()
	if w.pending.Has(id) {
		return true, nil
	}
	_, ok, err := w.ownLocked(id)
	return ok, err
}

// Lookup returns the location of a durable chunk in a written pack, an adopted pack or the View. The location's Chunks
// method is valid until the next call of Segment.
func (w *Writer) Lookup(id chunk.ID) (index.Location, bool, error) {
	loc, ok, err := w.own(id)
	if ok || err != nil || w.opts.View == nil {
		return loc, ok, err
	}
	return w.opts.View.Lookup(id)
}

// own searches the Writer's durable packs, newest first.
func (w *Writer) own(id chunk.ID) (index.Location, bool, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.ownLocked(id)
}

// ownLocked is like own, but the caller must hold w.mu for reading or writing.
func (w *Writer) ownLocked(id chunk.ID) (index.Location, bool, error) {
	if w.closed {
		return index.Location{}, false, ErrClosed
	}
	if loc, ok, err := w.recent.Lookup(id); ok || err != nil {
		return loc, ok, err
	}
	loc, _, ok, err := w.listed.Find(id, nil)
	return loc, ok, err
}

// Node reads and verifies a tree node, durable or not, and implements manifest.Getter. It returns ErrMissing, ErrDamaged
// or a store error.
func (w *Writer) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	if b := w.nodes.get(id); b != nil {
		return b, nil
	}
	stored, refs := w.pendingFrame(id)
	if stored == nil {
		loc, ok, err := w.Lookup(id)
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, fmt.Errorf("%w: %s", ErrMissing, id.Short())
		}
		return w.cache.node(ctx, w.repo, loc, id)
	}
	dec, err := w.repo.DecoderFor(ctx, stored)
	if err != nil {
		return nil, err
	}
	plain, err := frame.Decode(nil, stored, dec)
	if err != nil {
		return nil, fmt.Errorf("%w: frame that was added: %w", ErrDamaged, err)
	}
	var offset uint32
	for _, ref := range refs {
		if ref.ID == id {
			return extractChunk(plain, id, offset, ref.Length)
		}
		offset += ref.Length
	}
	return nil, fmt.Errorf("%w: %s", ErrMissing, id.Short())
}

// pendingFrame copies the frame that holds a chunk out of an open pack.
func (w *Writer) pendingFrame(id chunk.ID) ([]byte, []chunk.Ref) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	at, ok := w.pending.Get(id)
	if !ok {
		return nil, nil
	}
	f := at.pack.frames[at.frame]
	return slices.Clone(at.pack.buf.Bytes()[f.Offset:f.End()]), f.Chunks
}
