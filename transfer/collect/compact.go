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
}

func (r *Run) newCompactor(ctx context.Context) *compactor {
	return &compactor{Run: r, ctx: ctx, framer: repository.Framer{Writer: r.Writer, Encoder: r.Encoder}}
}

// finish reads the new packs back. Only then do the old packs lose their marks, which makes them dead.
func (c *compactor) finish() error {
	if err := c.framer.Flush(c.ctx); err != nil {
		return err
	}
	if err := c.Writer.ReadBack(c.ctx); err != nil {
		return err
	}
	c.report.Written = c.Writer.Stats().ObjectBytes
	c.marks.live.Move(&c.copied, &c.marks.explained)
	if err := c.settle(c.ctx, false); err != nil {
		return err
	}
	return c.assign(c.ctx)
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

// reframe verifies the live chunks of a frame and appends them to the new frame.
func (c *compactor) reframe(f *pack.Frame, marked []bool, stored []byte) error {
	dec, err := c.Repository.DecoderFor(c.ctx, stored)
	if err != nil {
		return err
	}
	plain, err := frame.Decode(nil, stored, dec)
	if err != nil || len(plain) != int(f.Plain) {
		return fmt.Errorf("%w: frame %s: %d of %d bytes: %w", repository.ErrDamaged, f.ID.Short(), len(plain), f.Plain,
			cmp.Or(err, frame.ErrCorrupt))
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
