package collect

import (
	"cmp"
	"context"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// verbatim is the fraction of a frame's uncompressed bytes that must be live for compaction to copy the frame
// unchanged. Such a frame keeps its id, so replication can still verify it against the frame tables.
const verbatim = 0.80

// compact copies the live chunks of mostly dead packs into new packs.
func (r *Run) compact(ctx context.Context) error {
	remaining := r.assigned.packsToCompact()
	if len(remaining) == 0 {
		return nil
	}
	c := r.newCompactor(ctx)
	err := r.view.Packs(func(_ int, p index.Pack, d *pack.Directory) error {
		from, chosen := remaining[packKey(p)]
		if !chosen {
			return nil
		}
		delete(remaining, packKey(p)) // another segment may list it, too
		err := c.pack(from, d)
		if !r.Repository.ObjectFault(ctx, err) || r.Writer.Err() != nil {
			r.report.Compacted += p.Size
			return err
		}
		r.reportDamaged(p) // the pack is kept, so the chunks already copied from it are stored twice
		return c.salvage(p, d)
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
	kind   pack.Kind // of the pack that is being copied
}

func (r *Run) newCompactor(ctx context.Context) *compactor {
	return &compactor{Run: r, ctx: ctx, framer: repository.Framer{Writer: r.Writer, Encoder: r.Encoder}}
}

// finish reads the new packs back. It then reassigns the chunks, which makes the old packs dead.
func (c *compactor) finish() error {
	if err := c.framer.Flush(c.ctx); err != nil {
		return err
	}
	if err := c.Writer.ReadBack(c.ctx); err != nil {
		return err
	}
	c.report.Written = c.Writer.Stats().ObjectBytes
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
		return c.framer.Add(c.ctx, p.Kind, id, data)
	})
}

// pack copies the live chunks that are assigned to one pack.
func (c *compactor) pack(from candidate, d *pack.Directory) error {
	c.kind = from.Kind
	live := make(map[digest.Digest][]bool)
	var locs []index.Location
	for i := range d.Frames {
		f := &d.Frames[i]
		owned, some, err := c.owned(from, f)
		if err != nil {
			return err
		}
		if some {
			live[f.ID] = owned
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
	}

	frames := make(map[digest.Digest]*pack.Frame, len(d.Frames))
	for i := range d.Frames {
		frames[d.Frames[i].ID] = &d.Frames[i]
	}
	return c.Repository.ReadFrames(c.ctx, locs, repository.ReadOptions{}, func(loc index.Location, stored, _ []byte) error {
		return c.frame(frames[loc.FrameID], live[loc.FrameID], stored)
	})
}

// owned reports for each chunk of a frame whether it is assigned to the pack. It also clears those assignments, so that
// a chunk that occurs twice is copied once.
func (c *compactor) owned(from candidate, f *pack.Frame) (owned []bool, some bool, err error) {
	owned = make([]bool, len(f.Chunks))
	for i, ref := range f.Chunks {
		v, known, err := c.marks.live.Get(ref.ID)
		if err != nil {
			return nil, false, err
		}
		if !known || v&^wantedOnly != c.pass<<passShift|from.number {
			continue
		}
		owned[i] = true
		some = true
		if err := c.marks.live.Add(ref.ID, v&wantedOnly); err != nil { // unassigned until the next pass
			return nil, false, err
		}
	}
	return owned, some, nil
}

func (c *compactor) frame(f *pack.Frame, owned []bool, stored []byte) error {
	var live int64
	for i, ref := range f.Chunks {
		if owned[i] {
			live += int64(ref.Length)
			c.report.CompactedChunks++
		}
	}
	share := verbatim
	if c.Purge {
		share = 1
	}
	if float64(live) >= share*float64(f.Plain) {
		return c.Writer.Add(c.ctx, c.kind, 0, stored, f.ID, f.Plain, f.Chunks)
	}
	return c.reframe(f, owned, stored)
}

// reframe verifies the live chunks of a frame and appends them to the new frame.
func (c *compactor) reframe(f *pack.Frame, owned []bool, stored []byte) error {
	dec, err := c.Repository.DecoderFor(c.ctx, stored)
	if err != nil {
		return err
	}
	plain, err := frame.Decode(nil, stored, dec)
	if err != nil || len(plain) != int(f.Plain) {
		return fmt.Errorf("%w: frame %s: %d of %d bytes: %w", repository.ErrDamaged, f.ID.Short(), len(plain), f.Plain,
			cmp.Or(err, frame.ErrCorrupt))
	}
	chunks := chunk.Verified(plain, f.Chunks, owned)
	for i, ref := range f.Chunks {
		if !owned[i] {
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
