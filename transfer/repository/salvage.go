package repository

import (
	"context"
	"errors"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
)

// maxFailedFrames is how many frames in a row may fail with store errors before Salvage gives up on a pack. Each has
// already been retried.
const maxFailedFrames = 2

// Salvage reads a damaged pack and calls use for each wanted chunk that is intact, even if the chunk's frame is
// damaged. data is valid until use returns. Salvage returns an error only if a callback fails, the data key is
// unavailable, or the store as a whole fails.
func (r *Repository) Salvage(ctx context.Context, p index.Pack, dir *pack.Directory,
	wanted func(chunk.ID) (bool, error), use func(id chunk.ID, data []byte) error) error {
	failed := 0
	for _, f := range dir.Frames {
		wantedChunks := make([]bool, len(f.Chunks))
		for i, ref := range f.Chunks {
			var err error
			if wantedChunks[i], err = wanted(ref.ID); err != nil {
				return err
			}
		}
		if !slices.Contains(wantedChunks, true) {
			continue
		}

		stored := make([]byte, f.Stored)
		switch err := r.readRange(ctx, frameLocation(p, f), f.Offset, stored); {
		case err == nil:
			failed = 0
			if err := r.salvageFrame(ctx, f, stored, wantedChunks, wanted, use); err != nil {
				return err
			}
		case !r.ObjectFault(ctx, err):
			return err
		case !errors.Is(err, ErrDamaged):
			failed++
			if failed == maxFailedFrames {
				return nil
			}
		}
	}
	return nil
}

// salvageFrame verifies the chunks of a frame that candidates selects, and calls use for the intact ones. It calls
// wanted again before each use, because the frame may hold a chunk twice.
func (r *Repository) salvageFrame(ctx context.Context, f pack.Frame, stored []byte, candidates []bool,
	wanted func(chunk.ID) (bool, error), use func(id chunk.ID, data []byte) error) error {
	dec, err := r.DecoderFor(ctx, stored)
	if err != nil {
		return err
	}
	plain, err := frame.Decode(nil, stored, dec)
	if err != nil || len(plain) != int(f.Plain) {
		return nil
	}
	for i, data := range chunk.Verified(plain, f.Chunks, candidates) {
		if data == nil {
			continue
		}
		ok, err := wanted(f.Chunks[i].ID)
		if ok {
			err = use(f.Chunks[i].ID, data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Framer combines verified chunks into new frames, and adds those to a Writer. It is not safe for concurrent use.
type Framer struct {
	Writer  *Writer
	Encoder frame.Compressor

	kind  pack.Kind
	plain []byte
	refs  []chunk.Ref
}

// Add appends a chunk to the current frame. It does not retain data.
func (f *Framer) Add(ctx context.Context, kind pack.Kind, id chunk.ID, data []byte) error {
	if kind != f.kind || len(f.plain)+len(data) > frame.DefaultTarget || len(f.refs) == manifest.MaxFrameChunks {
		if err := f.Flush(ctx); err != nil {
			return err
		}
	}
	f.kind = kind
	f.plain = append(f.plain, data...)
	f.refs = append(f.refs, chunk.Ref{ID: id, Length: uint32(len(data))})
	return nil
}

// Flush ends the current frame, so that the Writer has all chunks.
func (f *Framer) Flush(ctx context.Context) error {
	if len(f.plain) == 0 {
		return nil
	}
	stored, h, err := frame.Encode(nil, f.plain, f.Encoder)
	if err != nil {
		return err
	}
	err = f.Writer.Add(ctx, f.kind, 0, stored, frame.ID(stored), h.Plain, f.refs)
	f.plain = f.plain[:0]
	f.refs = f.refs[:0]
	return err
}
