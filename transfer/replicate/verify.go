package replicate

import (
	"context"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
)

// trustedFrames maps frame ids from the disk's committed table to their chunks. A frame that matches an entry needs no
// further verification.
type trustedFrames map[chunk.ID][]chunk.Ref

// accept hashes the frames of one batch together, then verifies and stores them in order. The frames before a corrupt
// one stay stored.
func (r *run) accept(ctx context.Context, s *sourceState, frames []Arrived, d delivery) error {
	var h chunk.Hasher
	for _, f := range frames {
		h.Add(f.Stored)
	}
	for i, id := range h.IDs() {
		if err := r.admit(ctx, s, id, frames[i], d); err != nil {
			return err
		}
	}
	return nil
}

// admit verifies a frame and stores it in the target. It discards a frame without any wanted chunk.
func (r *run) admit(ctx context.Context, s *sourceState, id chunk.ID, f Arrived, d delivery) error {
	stored := f.Stored
	refs := f.Refs
	head, err := frame.ParseHeader(stored)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	listed, known := d.known[id]
	known = known && slices.Equal(listed, refs) // the same bytes may be chunked differently
	if !d.sink.wants(refs) {
		r.wasted(s, int64(len(stored)-f.saved))
		return nil
	}
	if !known {
		if err := r.verifyChunks(ctx, stored, refs, d.each); err != nil {
			return err
		}
	}
	return d.sink.keep(refs, len(stored)-f.saved, func(lane uint64) error {
		r.storing.Begin()
		defer r.storing.End()
		if err := r.target.Add(ctx, d.kind, lane, stored, id, head.Plain, refs); err != nil {
			return fmt.Errorf("store frame: %w", err)
		}
		if f.saved > 0 {
			r.saved(int64(f.saved))
		}
		return nil
	})
}

// decodeBufferSize is the size of the buffer in which a run decompresses one frame at a time. Loggia writes no larger
// frames; any that arrive use memory outside the pool.
const decodeBufferSize = 1 << 20

// verifyChunks decompresses a frame that is not in the table and hashes its chunks. It calls each only after the whole
// frame has passed, because the caller treats those chunks as stored.
func (r *run) verifyChunks(ctx context.Context, stored []byte, refs []chunk.Ref, each func(ref chunk.Ref, data []byte)) error {
	if len(refs) > manifest.MaxFrameChunks {
		return fmt.Errorf("%w: a frame of %d chunks", ErrCorrupt, len(refs))
	}

	var room []byte
	select {
	case room = <-r.decodeBuffer:
		defer func() { r.decodeBuffer <- room }()
	case <-ctx.Done():
		return ctx.Err()
	}
	plain, err := frame.Decode(room[:0], stored, r.o.Decoder)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}

	var h chunk.Hasher
	left := plain
	for _, ref := range refs {
		if ref.Length == 0 || int64(ref.Length) > int64(len(left)) {
			return fmt.Errorf("%w: %d bytes of a frame cannot be a chunk of %d", ErrCorrupt, len(left), ref.Length)
		}
		h.Add(left[:ref.Length])
		left = left[ref.Length:]
	}
	if len(left) > 0 {
		return fmt.Errorf("%w: a frame is longer than its chunks", ErrCorrupt)
	}

	for i, id := range h.IDs() {
		if id != refs[i].ID {
			return fmt.Errorf("%w: chunk %s", ErrCorrupt, refs[i].ID.Short())
		}
	}

	if each == nil {
		return nil
	}
	for _, ref := range refs {
		each(ref, plain[:ref.Length])
		plain = plain[ref.Length:]
	}
	return nil
}
