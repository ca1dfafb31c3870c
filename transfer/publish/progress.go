package publish

import (
	"fmt"
	"sync"
)

// meter sums the progress of all workers and senders, and passes the totals to Options.Progress.
type meter struct {
	mu       sync.Mutex
	now      Progress
	callback func(Progress)
}

// add adds d to the totals and reports them. Calls of the callback never overlap.
func (m *meter) add(d Progress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.BytesRead += d.BytesRead
	m.now.AllocatedRead += d.AllocatedRead
	m.now.DataBytes += d.DataBytes
	m.now.SentStored += d.SentStored
	if m.callback != nil {
		m.callback(m.now)
	}
}

// measureAllocation counts the bytes of each span that the source does not report as holes, for Progress.Allocated.
func (r *run) measureAllocation() error {
	r.allocated = map[int64]int64{}
	for at, size := int64(0), r.src.Size(); at < size; {
		start, end, err := r.src.NextData(at)
		if err != nil {
			return fmt.Errorf("find data at %d: %w", at, err)
		}
		at = max(at, start)
		for end = min(max(end, at+1), size); at < end; {
			n := min(end-at, r.shape.Span-at%r.shape.Span)
			r.allocated[at/r.shape.Span] += n
			r.meter.now.Allocated += n
			at += n
		}
	}
	return nil
}
