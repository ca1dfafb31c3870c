package tokens

import (
	"sync"
	"time"
)

// maxReplay limits the assertions that a node remembers. At the limit, new ones are refused until some expire, so that
// filling the table cannot enable a replay.
const maxReplay = 64 << 10

// replay remembers single-use assertions until they expire. Each node has its own table.
type replay struct {
	mu    sync.Mutex
	seen  map[string]time.Time // the expiry of each
	sweep time.Time            // when to drop expired entries next
}

// first records key and reports whether it is new. full is true if the table has no room for it.
func (r *replay) first(key string, until, now time.Time) (ok, full bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.After(r.sweep) {
		for k, t := range r.seen {
			if now.After(t) {
				delete(r.seen, k)
			}
		}
		r.sweep = now.Add(time.Second)
	}
	if _, known := r.seen[key]; known {
		return false, false
	}
	if len(r.seen) >= maxReplay {
		return false, true
	}
	r.seen[key] = until
	return true, false
}
