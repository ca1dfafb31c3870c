package repository

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
)

// parallelFrameReads is how many frames one ReadChunks reads at once.
const parallelFrameReads = 4

// storedFrames holds the buffers into which ReadChunks reads frames. They are not from the repository's Pool, because a
// node reads base chunks while it receives deltas. Two nodes that send to each other could otherwise deadlock, each
// waiting for the other's pool.
var storedFrames = sync.Pool{New: func() any { return new([]byte) }}

// plainFrames holds unused buffers for decompressed frames. A NodeCache returns them here on eviction.
var plainFrames = sync.Pool{New: func() any { return new([]byte) }}

// ChunkReader reads arbitrary chunks of a view, such as the base chunks of a delta. It is safe for concurrent use.
type ChunkReader struct {
	View   *View
	Frames *NodeCache // keeps decompressed frames; a few MiB save most reads; may be nil
}

// ReadChunks fills dst with the chunks, one after the other. It verifies the frames, but not each chunk. It returns
// ErrMissing, ErrDamaged or a store error.
func (c ChunkReader) ReadChunks(ctx context.Context, refs []chunk.Ref, dst []byte) error {
	type part struct {
		offset uint32
		dst    []byte
	}

	var frames []index.Location
	parts := map[digest.Digest][]part{}
	for _, ref := range refs {
		loc, err := locate(c.View, ref.ID)
		if err != nil {
			return err
		}
		if loc.Length != ref.Length {
			return fmt.Errorf("%w: chunk %s has %d bytes, not %d", ErrMissing, ref.ID.Short(), loc.Length, ref.Length)
		}
		if parts[loc.FrameID] == nil {
			frames = append(frames, loc)
		}
		parts[loc.FrameID] = append(parts[loc.FrameID], part{loc.PlainOffset, dst[:ref.Length]})
		dst = dst[ref.Length:]
	}

	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelFrameReads)
	for _, loc := range frames {
		g.Go(func() error {
			return c.withFrame(ctx, loc, func(plain []byte) error {
				for _, p := range parts[loc.FrameID] {
					if int64(p.offset)+int64(len(p.dst)) > int64(len(plain)) {
						return fmt.Errorf("%w: frame %s is shorter than its chunks", ErrDamaged, loc.FrameID.Short())
					}
					copy(p.dst, plain[p.offset:])
				}
				return nil
			})
		})
	}
	return g.Wait()
}

// withFrame calls use with a decompressed frame, which it must not keep.
func (c ChunkReader) withFrame(ctx context.Context, loc index.Location, use func(plain []byte) error) (err error) {
	key := c.View.cacheKey(pooledFrame, loc.FrameID)
	if c.Frames != nil && c.Frames.borrow(key, func(plain []byte) { err = use(plain) }) {
		return err
	}
	stored, plain := storedFrames.Get().(*[]byte), *plainFrames.Get().(*[]byte)
	defer storedFrames.Put(stored)
	if *stored, err = c.View.ReadFrame(ctx, loc, *stored); err != nil {
		return err
	}
	dec, err := c.View.DecoderFor(ctx, *stored)
	if err != nil {
		return err
	}
	if cap(plain) < int(loc.FramePlain)+frame.Slack { // allocate a size that also fits most other frames, for reuse
		plain = make([]byte, 0, max(frame.DefaultTarget+frame.DefaultTarget/8, min(loc.FramePlain, frame.MaxPlain)+frame.Slack))
	}
	decoded, err := frame.Decode(plain[:0], *stored, dec)
	if err != nil {
		return fmt.Errorf("%w: frame %s: %w", ErrDamaged, loc.FrameID.Short(), err)
	}
	plain = append(plain[:0], decoded...) // in place; restores the capacity, which the cache counts and reuse needs
	if err = use(plain); c.Frames != nil {
		c.Frames.put(cached{key: key, b: plain})
	} else {
		plainFrames.Put(&plain)
	}
	return err
}
