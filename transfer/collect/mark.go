package collect

import (
	"errors"

	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/internal/positions"
	"loggia/transfer/repository"
)

// marks is the result of the mark phase. Of a chunk with several records, any one or more are marked.
type marks struct {
	view      *repository.View // the positions refer to it, so it stays open for the whole run
	live      positions.Set    // chunks and nodes that a disk needs
	explained positions.Set    // chunks and nodes of deleted disks, and those that compaction has moved
	unindexed *idset.Set       // needed chunks that have no record
	missing   int              // how many of those belong to complete replicas
	present   []bool           // for each id of the current lookup
}

func (m *marks) close() error { return errors.Join(m.unindexed.Close(), m.view.Close()) }

// isLive reports whether a chunk is marked in any pack, or is needed and in none. It costs a lookup.
func (m *marks) isLive(id chunk.ID) (bool, error) {
	var indexed, live bool
	err := m.view.Positions(id, func(at index.Position, _ index.Pack) {
		indexed = true
		live = live || m.live.Has(at)
	})
	if indexed || err != nil {
		return live, err
	}
	_, live, err = m.unindexed.Get(id)
	return live, err
}

// mark marks chunks of the run's first state. Adjacent chunks cost one lookup together.
func (r *Run) mark(ids []chunk.ID, as role) error {
	m := r.marks
	if as == deleted {
		return m.view.LocateAll(ids, func(_ int, _ index.Location, at index.Position) error {
			if !m.live.Has(at) {
				m.explained.Add(at)
			}
			return nil
		})
	}

	m.present = append(m.present[:0], make([]bool, len(ids))...)
	err := m.view.LocateAll(ids, func(i int, _ index.Location, at index.Position) error {
		m.present[i] = true
		if as.foreign() && !r.lent && !m.live.Has(at) {
			live, err := m.isLive(ids[i])
			if err != nil {
				return err
			}
			r.lent = !live
		}
		m.live.Add(at)
		return nil
	})
	if err != nil {
		return err
	}

	for i, id := range ids {
		if m.present[i] {
			continue
		}
		fresh, err := m.unindexed.AddNew(id, 0)
		if err != nil {
			return err
		}
		if fresh && as == whole { // complete replicas are marked first
			m.missing++
		}
	}
	return nil
}

// content summarizes the marks of a pack.
type content struct {
	marked    int   // live chunks
	live      int64 // their share of the stored bytes, which can be rounded to 0
	copied    int64 // the stored bytes that compaction would write
	explained bool  // one of its other chunks is in marks.explained
}

func (m *marks) content(l listedPack) (c content) {
	for first, f := range l.frames() {
		var plain int64
		for i := range f.Chunks {
			if at := after(first, i); m.live.Has(at) {
				c.marked++
				plain += int64(f.Chunks[i].Length)
			} else if !c.explained {
				c.explained = m.explained.Has(at)
			}
		}
		share := int64(f.Stored) * plain / int64(f.Plain)
		c.live += share
		if float64(plain) >= verbatim*float64(f.Plain) {
			share = int64(f.Stored)
		}
		c.copied += share
	}
	return c
}
