package scrub

import (
	"context"
	"errors"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/internal/idfilter"
	"loggia/transfer/pack"
)

// maxFlagged limits scrubber.flagged.
const maxFlagged = 1 << 14

// flagPacks sets flags on a pack of each chunk, or with flagSuspect on all of its packs. Adjacent chunks cost one lookup
// together. It returns the chunks that the index lacks, unless an earlier call has.
func (c *scrubber) flagPacks(ids []chunk.ID, flags uint64) (absent []chunk.ID, err error) {
	present := make([]bool, len(ids))
	var last index.Pack
	err = c.view.LocateAll(ids, func(i int, loc index.Location, at index.Position) error {
		present[i] = true
		if flags&flagSuspect != 0 && c.suspect.Add(at) {
			return c.flagCopies(ids[i], flags)
		}
		if loc.In() == last {
			return nil
		}
		last = loc.In()
		return c.flag(last, flags)
	})
	if err != nil {
		return nil, err
	}
	for i, id := range ids {
		if present[i] {
			continue
		}
		fresh, err := c.known.AddNew(id, 0)
		if err != nil {
			return nil, err
		}
		if fresh {
			absent = append(absent, id)
		}
	}
	return absent, nil
}

// flagCopies flags every pack that has a chunk, because a repair can change which of them readers get.
func (c *scrubber) flagCopies(id chunk.ID, flags uint64) error {
	var failed error
	err := c.view.Places(id, func(p index.Pack) { failed = errors.Join(failed, c.flag(p, flags)) })
	return errors.Join(err, failed)
}

func (c *scrubber) flag(p index.Pack, flags uint64) error {
	if c.flagged[p]&flags == flags {
		return nil
	}
	v, _, err := c.needed.Get(packKey(p))
	if err != nil {
		return err
	}
	if len(c.flagged) == maxFlagged {
		clear(c.flagged)
	}
	c.flagged[p] = v | flags
	if v|flags == v {
		return nil
	}
	if v&flagNeeded == 0 && flags&flagNeeded != 0 {
		c.unneeded--
	}
	return c.needed.Add(packKey(p), v|flags)
}

// flagOtherCopies sets flagCopy on the packs that share a chunk with a needed one, as far as this scrub would read them.
// The walks have met only one copy of each chunk, and a reader may get another.
func (c *scrubber) flagOtherCopies(ctx context.Context) error {
	if c.Quick || c.unneeded == 0 || c.Part != nil && c.Part.From == c.Part.To {
		return nil
	}
	eachUnneeded := func(fn func(*pack.Frame)) error {
		return c.eachPack(ctx, func(p index.Pack, dir *pack.Directory, v uint64) error {
			for i := 0; v&flagNeeded == 0 && c.reads(p.ID) && i < len(dir.Frames); i++ {
				fn(&dir.Frames[i])
			}
			return nil
		})
	}
	chunks := 0
	if err := eachUnneeded(func(f *pack.Frame) { chunks += len(f.Chunks) }); err != nil || chunks == 0 {
		return err
	}
	filter := idfilter.New(chunks)
	if err := eachUnneeded(func(f *pack.Frame) {
		for _, ref := range f.Chunks {
			filter.Add(ref.ID)
		}
	}); err != nil {
		return err
	}

	return c.eachPack(ctx, func(_ index.Pack, dir *pack.Directory, v uint64) error {
		if v&flagNeeded == 0 {
			return nil
		}
		for _, f := range dir.Frames {
			for _, ref := range f.Chunks {
				if !filter.MayHave(ref.ID) {
					continue
				}
				if err := c.flagCopies(ref.ID, flagCopy); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
