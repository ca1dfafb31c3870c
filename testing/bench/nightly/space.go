package main

// space tracks the free blocks of a disk. Invariant: used is the number of allocated blocks.
type space struct {
	taken []bool
	used  int64
}

func newSpace(blocks int64) *space { return &space{taken: make([]bool, blocks)} }

// allocate marks the blocks of a run as used.
func (s *space) allocate(r run) { s.mark(r, true, 1) }

// free marks the blocks of a run as free.
func (s *space) free(r run) { s.mark(r, false, -1) }

func (s *space) mark(r run, taken bool, each int64) {
	for i := r.first; i < r.first+r.count; i++ {
		if s.taken[i] != taken {
			s.taken[i] = taken
			s.used += each
		}
	}
}

// fits reports whether a run is within the disk and free.
func (s *space) fits(r run) bool {
	if r.first < 0 || r.first+r.count > int64(len(s.taken)) {
		return false
	}
	for i := r.first; i < r.first+r.count; i++ {
		if s.taken[i] {
			return false
		}
	}
	return true
}

// find returns the first run of count free blocks at or after from. The search wraps around once.
func (s *space) find(count, from int64) (run, bool) {
	n := int64(len(s.taken))
	length := int64(0)
	for step := range n + count {
		at := (from + step) % n
		if at == 0 {
			length = 0 // a run cannot wrap around
		}
		if s.taken[at] {
			length = 0
			continue
		}
		if length++; length == count {
			return run{at - count + 1, count}, true
		}
	}
	return run{}, false
}
