package diskformat

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// A search for data takes time in proportion to the hole that it skips, or to the range that it finds. Readers search again
// for each MiB or span, which would take quadratic time without the caches in this file.

// searchFunc returns the first range of data at or after off, like Disk.NextData.
type searchFunc func(off int64) (start, end int64, err error)

const (
	minCachedData = 4 << 20 // bytes; the end of a shorter range is cheap to find again
	maxCachedData = 1 << 16 // ranges
)

// dataCache holds the long ranges of data that were found in a file. An outdated range is harmless, because it is read
// and not skipped. It is safe for concurrent use.
type dataCache struct {
	mu     sync.Mutex
	ranges []extent // sorted by their ends
}

// nextData records what search finds. search must call lookup before it scans for the end of a range.
func (c *dataCache) nextData(off int64, search searchFunc) (start, end int64, err error) {
	if start, end, err = search(off); err != nil {
		return 0, 0, err
	}
	if extended := c.add(start, end); extended {
		// The reader moves backward, as the blocks of a VHDX can. Doubling the known part limits the number of searches.
		for at := max(0, start-(end-start)); at < start; {
			var begin int64
			if begin, at, err = search(at); err != nil {
				return 0, 0, err
			}
			c.add(begin, at)
		}
	}
	return start, end, nil
}

// firstAfter returns the index of the first range that ends after off. The caller must hold c.mu.
func (c *dataCache) firstAfter(off int64) int {
	return sort.Search(len(c.ranges), func(i int) bool { return c.ranges[i].end > off })
}

// lookup returns the end of the known range that contains off.
func (c *dataCache) lookup(off int64) (end int64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := c.firstAfter(off); i < len(c.ranges) && c.ranges[i].begin <= off {
		return c.ranges[i].end, true
	}
	return 0, false
}

// add records a range, and reports whether it extends a known one backward.
func (c *dataCache) add(begin, end int64) (extended bool) {
	if end-begin < minCachedData {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ranges) == maxCachedData {
		c.ranges = c.ranges[:0]
	}
	i := c.firstAfter(end - 1)
	if i == len(c.ranges) || c.ranges[i].end != end {
		c.ranges = slices.Insert(c.ranges, i, extent{begin: begin, end: end})
		return false
	}
	extended = begin < c.ranges[i].begin
	c.ranges[i].begin = min(begin, c.ranges[i].begin)
	return extended
}

// holeCache holds the result of the last search that skipped more than a span. It is safe for concurrent use.
type holeCache struct{ last atomic.Pointer[skippedHole] }

// skippedHole is a hole from off to start, and the data from there to end.
type skippedHole struct{ off, start, end int64 }

func (c *holeCache) nextData(off int64, search searchFunc) (start, end int64, err error) {
	if h := c.last.Load(); h != nil && h.off <= off && off < h.start {
		return h.start, h.end, nil
	}
	start, end, err = search(off)
	if err == nil && start-off > maxRun {
		c.last.Store(&skippedHole{off, start, end})
	}
	return start, end, err
}

// nextRun is the function nextRun with the cache.
func (c *holeCache) nextRun(m mapper, src Source, off, size int64) (start, end int64, err error) {
	return c.nextData(off, func(off int64) (int64, int64, error) { return nextRun(m, src, off, size) })
}
