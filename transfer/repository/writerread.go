package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
)

// LookupAll calls found for each id that Has would find, with its position in ids, except for nodes that are not in a
// frame yet. The locations carry their chunk lists, so they stay usable after Segment. Only this Writer can read a
// frame whose pack is not durable yet.
func (w *Writer) LookupAll(ids []chunk.ID, found func(i int, loc index.Location) error) error {
	type frame struct{ pack, id digest.Digest } // another pack may split the same frame into different chunks
	chunks := map[frame][]chunk.Ref{}           // chunk lists of the frames seen so far
	each := func(i int, loc index.Location) error {
		if loc.Pack.IsZero() { // a pending location already carries its chunk list
			return found(i, loc)
		}
		refs, ok := chunks[frame{loc.Pack, loc.FrameID}]
		if !ok {
			var err error
			if refs, err = loc.Chunks(); err != nil {
				return err
			}
			refs = slices.Clone(refs)
			chunks[frame{loc.Pack, loc.FrameID}] = refs
		}
		return found(i, loc.Holding(refs))
	}
	absent, at, err := w.lookupOwn(ids, each)
	if err != nil || w.opts.View == nil {
		return err
	}
	return w.opts.View.LookupAll(absent, func(i int, loc index.Location) error { return each(at[i], loc) })
}

// lookupOwn finds the chunks that this Writer accepted or adopted. It returns the other ids and their indexes in ids.
// It holds w.mu, so no segment is closed during the call.
func (w *Writer) lookupOwn(ids []chunk.ID, each func(i int, loc index.Location) error) (absent []chunk.ID, at []int, err error) {
	w.mu.RLock()
	defer w.mu.RUnlock()

	for i, id := range ids {
		if p, ok := w.pending.Get(id); ok {
			f := &p.pack.frames[p.frame]
			loc := index.Location{
				Kind:        p.pack.kind,
				Epoch:       w.opts.Epoch,
				FrameID:     f.ID,
				FrameOffset: f.Offset,
				FrameStored: f.Stored,
				FramePlain:  f.Plain,
			}.Holding(f.Chunks).Of(id)
			if err := each(i, loc); err != nil {
				return nil, nil, err
			}
			continue
		}

		loc, ok, err := w.ownLocked(id)
		if err != nil {
			return nil, nil, err
		}
		if !ok {
			absent = append(absent, id)
			at = append(at, i)
			continue
		}
		if err := each(i, loc); err != nil {
			return nil, nil, err
		}
	}
	return absent, at, nil
}

// ReadFrame is like Repository.ReadFrame for a location from LookupAll, whether or not its pack is durable. It returns
// ErrMissing if the Writer has stopped and dropped the frame.
func (w *Writer) ReadFrame(ctx context.Context, loc index.Location, buf []byte) ([]byte, error) {
	if !loc.Pack.IsZero() {
		return w.repo.ReadFrame(ctx, loc, buf)
	}
	stored, durable, err := w.readPending(loc, buf)
	if err != nil || stored != nil {
		return stored, err
	}
	return w.repo.ReadFrame(ctx, durable, buf)
}

// readPending copies a frame out of an open pack. If the pack has become durable, it returns the new location instead.
func (w *Writer) readPending(loc index.Location, buf []byte) (stored []byte, durable index.Location, err error) {
	refs, err := loc.Chunks()
	if err != nil {
		return nil, durable, err
	}
	w.mu.RLock()
	defer w.mu.RUnlock()
	for _, ref := range refs {
		if p, ok := w.pending.Get(ref.ID); ok && p.pack.frames[p.frame].ID == loc.FrameID {
			f := p.pack.frames[p.frame]
			return append(buf[:0], p.pack.buf.Bytes()[f.Offset:f.End()]...), durable, nil
		}
		durable, ok, err := w.ownLocked(ref.ID)
		if err != nil && !errors.Is(err, ErrClosed) {
			return nil, durable, err
		}
		if ok && durable.FrameID == loc.FrameID {
			return nil, durable.Holding(refs), nil
		}
	}
	return nil, durable, fmt.Errorf("%w: frame %s is no longer buffered", ErrMissing, loc.FrameID.Short())
}

// ReadFrames is like Repository.ReadFrames for locations from LookupAll. Frames in open packs are passed to fn first,
// one at a time, in a buffer from the Repository's pool and with a nil room argument.
func (w *Writer) ReadFrames(ctx context.Context, locs []index.Location, o ReadOptions, fn UseFrame) error {
	durable := make([]index.Location, 0, len(locs))
	most := 0
	var pending []index.Location
	seen := map[digest.Digest]bool{}
	for _, loc := range locs {
		if !loc.Pack.IsZero() {
			durable = append(durable, loc)
		} else if !seen[loc.FrameID] {
			seen[loc.FrameID] = true
			pending = append(pending, loc)
			most = max(most, int(loc.FrameStored))
		}
	}
	late, err := w.readAllPending(ctx, pending, most, fn)
	if err != nil {
		return err
	}
	return w.repo.ReadFrames(ctx, append(durable, late...), o, fn)
}

// readAllPending passes the frames in open packs to fn. It returns the locations of those that have become durable.
func (w *Writer) readAllPending(ctx context.Context, pending []index.Location, most int, fn UseFrame) (late []index.Location, err error) {
	if len(pending) == 0 {
		return nil, nil
	}
	buf, err := w.repo.Pool.Get(ctx, most)
	if err != nil {
		return nil, fmt.Errorf("allocate memory to read frames: %w", err)
	}
	defer buf.Release()
	for _, loc := range pending {
		stored, durable, err := w.readPending(loc, buf.Bytes())
		if err != nil {
			return nil, err
		}
		if stored == nil {
			// The caller identifies the frame by its id, which has not changed.
			late = append(late, durable)
			continue
		}
		if err := fn(loc, stored, nil); err != nil {
			return nil, err
		}
	}
	return late, nil
}
