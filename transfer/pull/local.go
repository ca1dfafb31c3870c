package pull

import (
	"context"

	"loggia/transfer/chunk"
)

// resolveLocally reuses the chunks that the output or the seed already has, and sends the others to missing.
func (p *puller) resolveLocally(ctx context.Context, spans <-chan span, missing chan<- *job) error {
	l := &local{puller: p, buf: make([]byte, max(maxBatchBytes, p.root.Params.Max))}
	for s := range spans {
		if err := l.resolveSpan(ctx, s, missing); err != nil {
			return err
		}
		p.report()
	}
	return nil
}

// local finds chunks in the output and the seed. It is not safe for concurrent use.
type local struct {
	*puller
	buf        []byte // fits the longest chunk or a batch
	seedExtent seedExtent
	cloned     []guestRange // the parts of seedExtent that were cloned, in ascending order
	blocks     []byte       // buffer for reading them back
	hasher     chunk.Hasher
}

func (l *local) resolveSpan(ctx context.Context, s span, missing chan<- *job) error {
	next := newJob(l.jobLimit())
	miss := func(ref chunk.Ref, at int64) { next.add(s.number, ref, at) }
	at := s.number * l.root.Shape().Span
	for _, e := range s.leaf.Entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		ref := chunk.Ref{ID: e.ID, Length: e.Length}
		if e.Hole() {
			if err := l.out.hole(at, int64(e.Length)); err != nil {
				return err
			}
		} else if err := l.resolveChunk(ref, at, miss); err != nil {
			return err
		}
		at += int64(e.Length)
		if next.full() {
			if err := sendJob(ctx, next, missing); err != nil {
				return err
			}
			next = newJob(l.jobLimit())
		}
	}
	if err := l.copyExtent(miss); err != nil {
		return err
	}
	return sendJob(ctx, next, missing)
}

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

// resolveChunk handles the chunk at guest offset at. It reuses a copy in the output if there is one and the chunk
// cannot be cloned instead. Otherwise it calls queueFromSeed.
func (l *local) resolveChunk(ref chunk.Ref, at int64, missing func(ref chunk.Ref, at int64)) error {
	off, ok, err := l.done.Get(ref.ID)
	if err != nil {
		return err
	}
	if ok && int64(off) == at {
		return nil // this run has already verified and written it here
	}
	b := l.buf[:ref.Length]
	if l.out.used && l.out.holds(b, ref.ID, at) {
		l.resumed.Add(int64(len(b)))
		if ok {
			return nil
		}
		return l.done.Add(ref.ID, uint64(at))
	}
	if ok && !l.clonable(ref.ID) && l.out.holds(b, ref.ID, int64(off)) {
		l.seeded.Add(int64(len(b)))
		return l.out.write(b, at)
	}
	return l.queueFromSeed(seedChunk{ref, at, ok}, missing)
}

// clonable reports whether the chunk can probably be cloned from the seed, which saves space compared with a copy.
func (l *local) clonable(id chunk.ID) bool {
	if l.cloneAlign == 0 {
		return false
	}
	_, ok, err := l.seed.Get(id)
	return ok && err == nil
}

// queueFromSeed adds a chunk to the current extent if the seed's manifest lists it. Otherwise it calls missing.
func (l *local) queueFromSeed(c seedChunk, missing func(ref chunk.Ref, at int64)) error {
	if l.seed == nil {
		missing(c.Ref, c.at)
		return nil
	}
	off, ok, err := l.seed.Get(c.ID)
	if err != nil {
		return err
	}
	if !ok {
		missing(c.Ref, c.at)
		return nil
	}
	if !l.seedExtent.canAppend(c, int64(off)) {
		if err := l.copyExtent(missing); err != nil {
			return err
		}
	}
	l.seedExtent.add(c, int64(off))
	return nil
}
