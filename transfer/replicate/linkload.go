package replicate

import (
	"sync"
	"time"

	"loggia/transfer/frame"
)

// fullShare is the fraction of its average rate at which a link counts as full.
const fullShare = 2.0 / 3

// linkLoad tells whether a run's requests to one source fill the link. TCP divides a full link unevenly, so one request
// can be slow although a further connection would gain nothing. It is safe for concurrent use.
type linkLoad struct {
	mu        sync.Mutex
	first     time.Time // start of the request that delivered the first frame
	last      time.Time // arrival of the latest frame
	bytes     float64
	shortfall float64 // the bytes that a full link would have delivered in addition, as of last
}

// add records that bytes arrived now, for a request that began at the given time.
func (l *linkLoad) add(bytes int64, began, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes == 0 {
		l.first = began
	}
	l.shortfall = max(0, l.shortfallAt(now)-float64(bytes))
	l.bytes += float64(bytes)
	l.last = now
}

// isUnknown reports whether no frame has arrived yet.
func (l *linkLoad) isUnknown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes == 0
}

// full reports whether the link keeps its rate. Each of the running requests may have received most of a frame.
func (l *linkLoad) full(requests int, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.shortfallAt(now) <= float64(requests)*frame.DefaultTarget
}

func (l *linkLoad) shortfallAt(now time.Time) float64 {
	rate := l.bytes / max(l.last.Sub(l.first), time.Millisecond).Seconds()
	return l.shortfall + fullShare*rate*now.Sub(l.last).Seconds()
}
