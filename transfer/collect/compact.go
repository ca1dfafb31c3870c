package collect

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/internal/positions"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// verbatim is the fraction of a frame's uncompressed bytes that must be live for compaction to copy the frame
// unchanged. Such a frame keeps its id, so replication can still verify it against the frame tables.
const verbatim = 0.80

// compact copies the live chunks of mostly dead packs into new packs.
func (r *Run) compact(ctx context.Context) error {
	remaining, segments, more := r.packsToCompact()
	r.report.More = r.report.More || more
	if len(remaining) == 0 {
		return nil
	}
	c := r.newCompactor(ctx)
	err := r.scan(ctx, Compacting, func(segment int) bool { return segments[segment] }, func(l listedPack) error {
		p := l.Pack
		if !remaining[object(p)] {
			return nil
		}
		delete(remaining, object(p)) // another segment may list it, too
		err := c.pack(l)
		if !r.Repository.ObjectFault(ctx, err) || r.Writer.Err() != nil {
			r.report.Compacted += p.Size
			return err
		}
		r.reportDamaged(p) // the pack is kept, so the chunks already copied from it are stored twice
		return c.salvage(p, l.dir)
	})
	if err != nil {
		return err
	}
	return c.finish()
}

// compactor copies live chunks to the run's Writer. It combines the chunks of mostly dead frames into new frames.
type compactor struct {
	*Run
	ctx    context.Context
	framer repository.Framer
	kind   pack.Kind     // of the pack that is being copied
	copied positions.Set // the records whose chunks were given to the Writer or the framer
	plain  []byte        // the buffer of decode
}

func (r *Run) newCompactor(ctx context.Context) *compactor {
	return &compactor{Run: r, ctx: ctx, framer: repository.Framer{Writer: r.Writer, Encoder: r.Encoder}}
}

// finish reads the new packs back. Only then do the old packs lose their marks, which makes them dead.
func (c *compactor) finish() error {
	if err := c.framer.Flush(c.ctx); err != nil {
		return err
	}
	if err := c.verifyNewPacks(); err != nil {
		return err
	}
	c.report.Written = c.Writer.Stats().ObjectBytes
	c.marks.live.Move(&c.copied, &c.marks.explained)
	if err := c.settle(c.ctx, false); err != nil {
		return err
	}
	return c.assign(c.ctx)
}

// verifyNewPacks makes the Writer's packs durable, and reads back those that an earlier call has not.
func (c *compactor) verifyNewPacks() error {
	if _, err := c.Writer.Segment(c.ctx); err != nil {
		return err
	}
	return c.Writer.Packs(c.ctx, func(p index.Pack, _ *pack.Directory) error {
		if c.readBack[object(p)] {
			return nil
		}
		if err := c.Repository.VerifyPack(c.ctx, p); err != nil {
			return fmt.Errorf("read back a new pack: %w", err)
		}
		c.readBack[object(p)] = true
		return nil
	})
}

// salvage copies the intact live chunks of a damaged or unindexed pack, unless an undamaged pack also has them. This
// lets a purge erase the pack. It does nothing unless the run is a purge.
func (c *compactor) salvage(p index.Pack, d *pack.Directory) error {
	if !c.Purge {
		return nil
	}
	others := c.view.Without(c.damaged)
	wanted := func(id chunk.ID) (bool, error) {
		if needed, err := c.needed(id); !needed || err != nil {
			return false, err
		}
		has, err := others.Has(id)
		return !has, err
	}
	return c.Repository.Salvage(c.ctx, p, d, wanted, func(id chunk.ID, data []byte) error {
		if err := c.framer.Add(c.ctx, p.Kind, id, data); err != nil {
			return err
		}
		return c.marks.view.Positions(id, func(at index.Position, _ index.Pack) { c.copied.Add(at) })
	})
}

// markedFrame is a frame with marked chunks.
type markedFrame struct {
	*pack.Frame
	first  index.Position
	marked []bool // for each chunk
}

// pack copies the marked chunks of one pack.
func (c *compactor) pack(from listedPack) error {
	c.kind = from.Kind
	frames := map[int64]markedFrame{} // by offset
	var locs []index.Location
	for first, f := range from.frames() {
		marked := make([]bool, len(f.Chunks))
		for i := range marked {
			marked[i] = c.marks.live.Has(after(first, i))
		}
		if !slices.Contains(marked, true) {
			continue
		}
		frames[f.Offset] = markedFrame{f, first, marked}
		locs = append(locs, index.Location{
			Kind:        from.Kind,
			Epoch:       from.Epoch,
			Pack:        from.ID,
			PackSize:    from.Size,
			FrameID:     f.ID,
			FrameOffset: f.Offset,
			FrameStored: f.Stored,
			FramePlain:  f.Plain,
		})
	}
	return c.Repository.ReadFrames(c.ctx, locs, repository.ReadOptions{}, func(loc index.Location, stored, _ []byte) error {
		return c.frame(frames[loc.FrameOffset], stored)
	})
}

func (c *compactor) frame(f markedFrame, stored []byte) (err error) {
	var live int64
	for i, ref := range f.Chunks {
		if f.marked[i] {
			live += int64(ref.Length)
		}
	}
	share := verbatim
	if c.Purge {
		share = 1
	}
	if float64(live) >= share*float64(f.Plain) {
		c.carried += int64(f.Stored) - int64(f.Stored)*live/int64(f.Plain)
		err = c.Writer.Add(c.ctx, c.kind, 0, stored, f.ID, f.Plain, f.Chunks)
	} else {
		err = c.reframe(f.Frame, f.marked, stored)
	}
	if err != nil {
		return err
	}
	for i, marked := range f.marked {
		if marked {
			c.copied.Add(after(f.first, i))
			c.report.CompactedChunks++
		}
	}
	return nil
}

// decode returns the length uncompressed bytes of a frame. They are valid until the next call.
func (c *compactor) decode(id chunk.ID, length uint32, stored []byte) ([]byte, error) {
	dec, err := c.Repository.DecoderFor(c.ctx, stored)
	if err != nil {
		return nil, err
	}
	c.plain = slices.Grow(c.plain[:0], int(min(length, frame.MaxPlain))+frame.Slack)
	plain, err := frame.Decode(c.plain, stored, dec)
	if err != nil || len(plain) != int(length) {
		return nil, fmt.Errorf("%w: frame %s: %d of %d bytes: %w", repository.ErrDamaged, id.Short(), len(plain), length,
			cmp.Or(err, frame.ErrCorrupt))
	}
	return plain, nil
}

// reframe verifies the live chunks of a frame and appends them to the new frame.
func (c *compactor) reframe(f *pack.Frame, marked []bool, stored []byte) error {
	plain, err := c.decode(f.ID, f.Plain, stored)
	if err != nil {
		return err
	}
	chunks := chunk.Verified(plain, f.Chunks, marked)
	for i, ref := range f.Chunks {
		if !marked[i] {
			continue
		}
		if chunks[i] == nil {
			return fmt.Errorf("%w: chunk %s does not match its digest", repository.ErrDamaged, ref.ID.Short())
		}
		if err := c.framer.Add(c.ctx, c.kind, ref.ID, chunks[i]); err != nil {
			return err
		}
	}
	return nil
}
