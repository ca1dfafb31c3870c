package run

import (
	"encoding/binary"

	"loggia/transfer/chunk"
	"loggia/transfer/internal/idfilter"
)

// maxFiltered is the most entries of a run that gets a filter, at 2 bytes each. The newest runs of a table are this
// small, and a lookup of a new chunk would read a block of each.
const maxFiltered = 1 << 20

// excludes reports whether the run's filter rules out an entry. A run gets its filter once its lookups have read as many
// blocks as building it does.
func (r *Run) excludes(e Entry) (bool, error) {
	if f := r.filter.Load(); f != nil {
		return !f.MayHave(e.filterKey()), nil
	}
	if r.entries > maxFiltered || r.lookups.Add(1) != int64(len(r.firsts))+1 {
		return false, nil
	}
	return false, r.buildFilter()
}

func (r *Run) buildFilter() error {
	f := idfilter.New(int(r.entries))
	buf := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(buf)
	for number := range r.firsts {
		block, err := r.readBlock(buf, number)
		if err != nil {
			return err
		}
		for i := range len(block) / entrySize {
			f.Add(entryAt(block, i).filterKey())
		}
	}
	r.filter.Store(&f)
	return nil
}

// filterKey spreads the 48 bits that an entry has of a chunk id over the part of an id that a filter uses.
func (e Entry) filterKey() (id chunk.ID) {
	const goldenRatio = 0x9e3779b97f4a7c15
	prefix := uint64(e) >> numberBits
	le.PutUint64(id[:], prefix)
	binary.BigEndian.PutUint64(id[8:], prefix*goldenRatio)
	return id
}
