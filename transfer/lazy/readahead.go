package lazy

import "sync"

// Read-ahead starts after minSequential bytes of sequential reads, such as those of a boot loader or a disk copy. For
// shorter runs, the guest's own read-ahead is enough.
const (
	minSequential = 512 << 10
	maxReadAhead  = 4 << 20
)

// readAhead detects sequential streams among interleaved reads.
type readAhead struct {
	mu      sync.Mutex
	streams [32]stream // most recent first
}

type stream struct{ start, end, prefetched int64 }

// next records a read and returns the range to prefetch, which may be empty. It is at most half as long as the run so far.
func (r *readAhead) next(start, end int64) (from, to int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := stream{start: start}
	index := len(r.streams) - 1
	for i, earlier := range r.streams {
		if earlier.end == start {
			s = earlier
			index = i
			break
		}
	}
	s.end = end
	run := start - s.start
	if window := min(run/2, maxReadAhead); run >= minSequential && s.prefetched-end < window/2 {
		from, to = max(end, s.prefetched), end+window
		s.prefetched = to
	}
	copy(r.streams[1:], r.streams[:index])
	r.streams[0] = s
	return from, to
}

// prefetch starts to fetch the chunks of a range. It does not wait, not even for their leaves.
func (d *Disk) prefetch(from, to int64) {
	if len(d.backgroundSlots) == cap(d.backgroundSlots) {
		return
	}
	if runs, local := d.localChunks(from, to); local {
		d.requestAbsent(runs)
		return
	}
	d.fetches.Go(func() {
		if runs, err := d.chunks(d.ctx, from, to); err == nil { // otherwise the read itself tries again
			d.requestAbsent(runs)
		}
	})
}

func (d *Disk) requestAbsent(runs []chunkRun) {
	var missing []extent
	for _, r := range runs {
		for _, e := range r.extents {
			if !d.cache.Has(e.ID) {
				missing = append(missing, e)
			}
		}
	}
	d.request(missing, d.backgroundSlots)
}
