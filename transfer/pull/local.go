package pull

import (
	"context"

	"loggia/transfer/chunk"
)

// resolveLocally reuses the chunks that the output or the seed already has, and sends the others to missing.
func (p *puller) resolveLocally(ctx context.Context, spans <-chan span, missing chan<- *job) error {
	l := &local{puller: p}
	if p.seed != nil {
		l.buf = make([]byte, max(maxBatchBytes, p.root.Params.Max))
	}
	for s := range spans {
		if err := l.resolveSpan(ctx, s, missing); err != nil {
			return err
		}
		p.report()
	}
	return nil
}

// local finds chunks in the output and the seed. It is not safe for concurrent use.
//
// It looks for a chunk at its own offset of a resumed output, then at an offset to which this run has written it, and then
// in the seed. Each of these steps collects chunks, hashes them together, and passes those that do not match to the next.
type local struct {
	*puller
	span int64
	next *job // the missing chunks of the span that have not been sent yet

	inPlace outputReads
	repeats outputReads

	seedExtent seedExtent
	seedReads  []seedRead
	buf        []byte // holds the data of seedReads, and fits the longest chunk
	buffered   int    // the bytes of buf in use
	blocks     []byte // buffer for reading cloned blocks back
	hasher     chunk.Hasher
}

func (l *local) resolveSpan(ctx context.Context, s span, missing chan<- *job) error {
	l.span = s.number
	l.next = newJob(l.jobLimit())
	at := s.number * l.root.Shape().Span
	for _, e := range s.leaf.Entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		if e.Hole() {
			if err := l.out.hole(at, int64(e.Length)); err != nil {
				return err
			}
		} else if err := l.queueInPlace(seedChunk{Ref: chunk.Ref{ID: e.ID, Length: e.Length}, at: at}); err != nil {
			return err
		}
		at += int64(e.Length)
		if l.next.full() {
			if err := sendJob(ctx, l.next, missing); err != nil {
				return err
			}
			l.next = newJob(l.jobLimit())
		}
	}

	for _, finishStep := range []func() error{l.keepInPlace, l.copyRepeats, l.readExtent, l.placeSeedReads} {
		if err := finishStep(); err != nil {
			return err
		}
	}
	return sendJob(ctx, l.next, missing)
}

// missing adds a chunk to those that must be fetched.
func (l *local) missing(c seedChunk) { l.next.add(l.span, c.Ref, c.at) }

func sendJob(ctx context.Context, j *job, missing chan<- *job) error {
	if len(j.want) == 0 {
		return nil
	}
	select {
	case missing <- j:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// queueInPlace reads a chunk from its own offset, if an earlier run may have written it there.
func (l *local) queueInPlace(c seedChunk) error {
	if !l.out.used {
		return l.queueRepeat(c)
	}
	off, ok, err := l.done.Get(c.ID)
	if err != nil || ok && int64(off) == c.at { // This run has already verified and written it here.
		return err
	}
	if !l.inPlace.fits(c) {
		if err := l.keepInPlace(); err != nil {
			return err
		}
	}
	l.inPlace.add(l.out, c, c.at)
	return nil
}

// keepInPlace records the chunks of l.inPlace that are intact.
func (l *local) keepInPlace() error {
	return l.inPlace.verify(l.queueRepeat, func(c seedChunk, data []byte) error {
		l.resumed.Add(int64(len(data)))
		_, err := l.done.AddNew(c.ID, uint64(c.at))
		return err
	})
}

// queueRepeat reads a chunk from another offset of the output, if it is there and cannot be cloned instead.
func (l *local) queueRepeat(c seedChunk) error {
	off, ok, err := l.done.Get(c.ID)
	if err != nil || ok && int64(off) == c.at { // This run has already verified and written it here.
		return err
	}
	c.recorded = ok
	if !ok || l.clonable(c.ID) {
		return l.queueFromSeed(c)
	}
	if !l.repeats.fits(c) {
		if err := l.copyRepeats(); err != nil {
			return err
		}
	}
	l.repeats.add(l.out, c, int64(off))
	return nil
}

// copyRepeats writes the chunks of l.repeats that are intact.
func (l *local) copyRepeats() error {
	return l.repeats.verify(l.queueFromSeed, func(c seedChunk, data []byte) error {
		l.seeded.Add(int64(len(data)))
		return l.out.write(data, c.at)
	})
}

// clonable reports whether the chunk can probably be cloned from the seed, which saves space compared with a copy.
func (l *local) clonable(id chunk.ID) bool {
	if l.cloneAlign == 0 {
		return false
	}
	_, ok, err := l.seed.Get(id)
	return ok && err == nil
}

// queueFromSeed adds a chunk to the current extent if the seed's manifest lists it. Otherwise the chunk is missing.
func (l *local) queueFromSeed(c seedChunk) error {
	if l.seed == nil {
		l.missing(c)
		return nil
	}
	off, ok, err := l.seed.Get(c.ID)
	if err != nil {
		return err
	}
	if !ok {
		l.missing(c)
		return nil
	}
	if !l.seedExtent.canAppend(c, int64(off)) {
		if err := l.readExtent(); err != nil {
			return err
		}
	}
	l.seedExtent.add(c, int64(off))
	return nil
}
