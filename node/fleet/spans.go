package fleet

import (
	"cmp"
	"slices"
	"time"
)

// overlapMargin is how long after the first request of its successor an agent's last request may arrive. It also covers
// the error of the times, which is below deliveryTimeout.
const overlapMargin = 15 * time.Second

// spans holds the periods in which the recent sessions, or machines, of a host have made contact.
type spans []span

type span struct {
	name        string
	first, last time.Duration
	timeout     time.Duration
}

func (s span) expired(now time.Duration) bool { return now-s.last > s.timeout }

func (s *spans) add(name string, c Contact, now time.Duration) {
	added := span{name, c.First, c.Last, timeoutOf(c.Report.Agent)}
	*s = slices.DeleteFunc(*s, func(old span) bool { return old.expired(now) })
	if i := slices.IndexFunc(*s, func(old span) bool { return old.name == name }); i >= 0 {
		old := &(*s)[i]
		old.first = min(old.first, added.first)
		if added.last >= old.last {
			old.last, old.timeout = added.last, added.timeout
		}
		return
	}
	*s = append(*s, added)
	slices.SortStableFunc(*s, func(a, b span) int { return cmp.Compare(b.last, a.last) })
	*s = (*s)[:min(len(*s), maxSessions)]
}

// interleave reports whether two unexpired spans each continued after the other had begun. That is not so for a
// restarted agent or a replaced machine.
func (s spans) interleave(now time.Duration) bool {
	for _, a := range s {
		for _, b := range s {
			if a.name != b.name && min(a.last-b.first, b.last-a.first) > overlapMargin && !a.expired(now) && !b.expired(now) {
				return true
			}
		}
	}
	return false
}
