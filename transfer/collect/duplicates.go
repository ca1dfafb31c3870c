package collect

import (
	"context"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/internal/idfilter"
	"loggia/transfer/internal/positions"
)

// A pack's marks are moved if at least one in sampleShare of samplesPerPack marked chunks has a preferred copy elsewhere.
// Fewer duplicates than that do not make a pack worth compacting.
const (
	samplesPerPack = 16
	sampleShare    = 6
)

// settle moves marks to the preferred copies of their chunks, so that the other copies become garbage. That costs a lookup
// for each chunk, so it treats only damaged packs and, if sample is set, those in which a sample finds many duplicates.
func (r *Run) settle(ctx context.Context, sample bool) error {
	if !sample && len(r.broken) == 0 {
		return nil
	}
	type mark struct {
		at index.Position
		id chunk.ID
	}
	var marked []mark
	live := &r.marks.live
	return r.scan(ctx, Assigning, live.Touches, func(l listedPack) error {
		damaged := r.damaged(l.Pack)
		if !damaged && !sample {
			return nil
		}
		marked = marked[:0]
		for at, id := range l.records() {
			if live.Has(at) {
				marked = append(marked, mark{at, id})
			}
		}

		samples, duplicates := min(len(marked), samplesPerPack), 0
		for i := range samples {
			jitter := int(l.ID[i]) * len(marked) / 256 // equal steps could always meet the same place in a frame
			m := marked[(i*len(marked)+jitter)/samples]
			best, err := r.preferred(m.id, m.at)
			if err != nil {
				return err
			}
			if best != m.at {
				duplicates++
			}
		}
		if !damaged && duplicates*sampleShare < samples {
			return nil
		}

		for _, m := range marked {
			best, err := r.preferred(m.id, m.at)
			if err != nil {
				return err
			}
			live.Remove(m.at)
			live.Add(best)
		}
		return nil
	})
}

// record is a copy of a chunk.
type record struct {
	at   index.Position
	pack index.Pack
}

// better returns the preferred one of two copies: the newer one that is not in a damaged pack, or else best, whose pack
// may be unset. The epochs decide, because merges change the order of segments.
func (r *Run) better(best, next record) record {
	switch {
	case best.pack == index.Pack{}:
		return next
	case r.damaged(best.pack) != r.damaged(next.pack):
		if r.damaged(best.pack) {
			return next
		}
	case next.pack.Epoch > best.pack.Epoch:
		return next
	}
	return best
}

// preferred returns the preferred record of a chunk. known is one of its records.
func (r *Run) preferred(id chunk.ID, known index.Position) (index.Position, error) {
	best := record{at: known}
	err := r.marks.view.Positions(id, func(at index.Position, p index.Pack) { best = r.better(best, record{at, p}) })
	return best.at, err
}

// findCopies finds the dead packs that have an unmarked copy of a live chunk, or of one that explains garbage. Unlike
// settle, it misses none.
func (a *assigner) findCopies(ctx context.Context) (err error) {
	m := a.run.marks
	a.deadIDs, err = a.overlap(ctx, &m.live, a.order, func(d *dead) { d.shared, d.explained = true, true })
	if err != nil {
		return err
	}
	unexplained := slices.DeleteFunc(slices.Clone(a.order), func(d *dead) bool { return d.explained })
	_, err = a.overlap(ctx, &m.explained, unexplained, func(d *dead) { d.explained = true })
	return err
}

// overlap calls found for each of the packs that has a chunk with a record in marked, and possibly for other such dead
// packs. It passes the marked chunks through a filter of the packs' chunks, which it returns, and looks up only the matches.
func (a *assigner) overlap(ctx context.Context, marked *positions.Set, packs []*dead, found func(*dead)) (idfilter.Filter, error) {
	chosen := make(map[*dead]bool, len(packs))
	chunks := 0
	for _, d := range packs {
		chosen[d] = true
		chunks += d.chunks
	}
	filter := idfilter.New(chunks)
	if len(packs) == 0 {
		return filter, nil
	}
	err := a.run.scan(ctx, Assigning, func(segment int) bool { return a.listsDead[segment] }, func(l listedPack) error {
		if chosen[a.dead[object(l.Pack)]] {
			for _, id := range l.records() {
				filter.Add(id)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	return filter, a.run.scan(ctx, Assigning, marked.Touches, func(l listedPack) error {
		for at, id := range l.records() {
			if !marked.Has(at) || !filter.MayHave(id) {
				continue
			}
			if err := a.eachDead(a.run.marks, id, found); err != nil {
				return err
			}
		}
		return nil
	})
}

// eachDead calls fn for the dead packs that have a chunk.
func (a *assignment) eachDead(m *marks, id chunk.ID, fn func(*dead)) error {
	return m.view.Positions(id, func(_ index.Position, p index.Pack) {
		if d := a.dead[object(p)]; d != nil {
			fn(d)
		}
	})
}
