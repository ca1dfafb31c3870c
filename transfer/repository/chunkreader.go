package repository

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
)

// parallelFrameReads is how many frames one ReadChunks reads at once.
const parallelFrameReads = 4

// storedFrames holds the buffers of those reads. They are not from the repository's Pool, because a node reads base
// chunks while it receives: two nodes that send to each other would each wait for the other's pool.
var storedFrames = sync.Pool{New: func() any { return new([]byte) }}

// ChunkReader reads scattered chunks of a view, and is safe for concurrent use.
type ChunkReader struct {
	View   *View
	Frames *NodeCache // keeps decompressed frames; a few MiB save most reads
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
		parts[loc.FrameID], dst = append(parts[loc.FrameID], part{loc.PlainOffset, dst[:ref.Length]}), dst[ref.Length:]
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelFrameReads)
	for _, loc := range frames {
		g.Go(func() error {
			plain, err := c.frame(ctx, loc)
			if err != nil {
				return err
			}
			for _, p := range parts[loc.FrameID] {
				if int64(p.offset)+int64(len(p.dst)) > int64(len(plain)) {
					return fmt.Errorf("%w: frame %s is shorter than its chunks", ErrDamaged, loc.FrameID.Short())
				}
				copy(p.dst, plain[p.offset:])
			}
			return nil
		})
	}
	return g.Wait()
}

func (c ChunkReader) frame(ctx context.Context, loc index.Location) ([]byte, error) {
	key := c.View.cacheKey(plainFrame, loc.FrameID)
	if plain := c.Frames.get(key).b; plain != nil {
		return plain, nil
	}
	buf := storedFrames.Get().(*[]byte)
	defer storedFrames.Put(buf)
	stored, err := c.View.ReadFrame(ctx, loc, *buf)
	if err != nil {
		return nil, err
	}
	*buf = stored
	plain, err := c.View.unpack(ctx, loc, stored)
	if err == nil {
		c.Frames.put(cached{key: key, b: plain})
	}
	return plain, err
}
