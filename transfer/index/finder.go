package index

import (
	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
)

// Index looks up chunks. Segment and Memory implement it.
type Index interface {
	Lookup(chunk.ID) (Location, bool, error)
}

// Position identifies a chunk record in a list of segments.
type Position struct {
	Segment int // index in the list
	Chunk   int // number of the record in the segment, in the order of Segment.Packs
}

// Finder looks up a chunk in a list of segments, and also returns the index of the segment in that list.
type Finder func(chunk.ID) (loc Location, segment int, ok bool, err error)

// LocateAll calls found for each id that the segments contain, with the id's index in ids, its location and the position
// of its record. After a hit, it scans that frame and the following ones for the other ids, so adjacent chunks that are
// requested in storage order cost one lookup in total. Calling Chunks on a result needs no read.
func (find Finder) LocateAll(ids []chunk.ID, found func(i int, loc Location, at Position) error) error {
	a := newBatchLookup(ids)
	for i, id := range ids {
		if a.done[i] || a.before[i] >= 0 { // the same id was looked up before
			continue
		}
		loc, n, ok, err := find(id)
		if ok && err == nil {
			err = a.reportFrom(n, loc, found)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// batchLookup tracks the ids that a LookupAll call has not found yet.
type batchLookup struct {
	lastIndex *idmap.Map[int] // position of each id's last occurrence
	before    []int           // position of the previous occurrence of the same id, or -1
	done      []bool
}

func newBatchLookup(ids []chunk.ID) *batchLookup {
	a := &batchLookup{lastIndex: idmap.Make[int](len(ids)), before: make([]int, len(ids)), done: make([]bool, len(ids))}
	for i, id := range ids {
		a.before[i] = -1
		if j, twice := a.lastIndex.Get(id); twice {
			a.before[i] = j
		}
		a.lastIndex.Set(id, i)
	}
	return a
}

// reportFrom calls found for the outstanding ids in the frame of loc. It continues with the following frames until one
// contains none.
func (a *batchLookup) reportFrom(n int, loc Location, found func(int, Location, Position) error) error {
	refs, err := loc.Chunks()
	if err != nil {
		return err
	}
	if _, err = a.reportFrame(n, loc, refs, found); err != nil {
		return err
	}
	s, ok := loc.source.(*Segment)
	if !ok {
		return nil
	}
	return s.scanFollowing(loc, func(next Location, refs []chunk.Ref) (bool, error) { return a.reportFrame(n, next, refs, found) })
}

// reportFrame calls found for the outstanding ids in one frame, and reports whether there were any.
func (a *batchLookup) reportFrame(n int, loc Location, refs []chunk.Ref, found func(int, Location, Position) error) (some bool, err error) {
	at := Position{Segment: n, Chunk: int(loc.first)}
	loc = loc.Holding(refs)
	loc.PlainOffset = 0
	for _, ref := range refs {
		i, ok := a.lastIndex.Get(ref.ID)
		for loc.Length = ref.Length; ok && i >= 0 && !a.done[i]; i = a.before[i] {
			a.done[i] = true
			some = true
			if err := found(i, loc, at); err != nil {
				return some, err
			}
		}
		loc.PlainOffset += ref.Length
		at.Chunk++
	}
	return some, nil
}
