package replicate

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// ranked is a source with a snapshot of its sort keys, which other goroutines may update during the sort.
type ranked struct {
	*sourceState
	rate  float64 // 0: not measured
	cost  uint32  // link cost; 0: not configured
	class int     // slower than the fastest by a factor of muchFaster^class; 0 if not measured
}

// rank sorts sources stably, best first. Unmeasured sources count as the fastest, so that they are measured soon. With
// link costs, the nearest come first, unless they are much slower than the fastest. Otherwise the fastest come first.
// Silent sources come last.
func rank(list []*sourceState) {
	order := make([]ranked, len(list))
	best := 0.0
	hasCosts := false
	for i, s := range list {
		rate, _ := s.speed.get()
		order[i] = ranked{sourceState: s, rate: rate, cost: s.linkCost.Load()}
		best = max(best, rate)
		hasCosts = hasCosts || order[i].cost != 0
	}
	for i, r := range order {
		if r.rate > 0 {
			order[i].class = int(math.Log2(best/r.rate) / math.Log2(muchFaster))
		}
	}
	compare := byRate
	if hasCosts {
		compare = byLinkCost
	}
	slices.SortStableFunc(order, compare)
	for i, r := range order {
		list[i] = r.sourceState
	}
	silentLast(list)
}

// silentLast moves the silent sources to the end of the list, and otherwise keeps its order.
func silentLast(list []*sourceState) {
	var silent []*sourceState
	n := 0
	for _, s := range list {
		if s.speed.silent.Load() {
			silent = append(silent, s)
			continue
		}
		list[n] = s
		n++
	}
	copy(list[n:], silent)
}

// byRate orders unmeasured sources first, and the others by descending rate.
func byRate(a, b ranked) int {
	if a.rate == 0 || b.rate == 0 {
		return cmp.Compare(a.rate, b.rate)
	}
	return cmp.Compare(b.rate, a.rate)
}

func byLinkCost(a, b ranked) int {
	return cmp.Or(cmp.Compare(a.class, b.class), CompareDistance(a.cost, b.cost))
}

// responseStep is the smallest difference between response times that changes the order of sources.
const responseStep = 20 * time.Millisecond

// byResponseTime returns the usable complete sources, ordered by the expected time for a response of this size. Times
// are rounded down to a multiple of responseStep to hide noise. Unmeasured sources keep their positions; data requests
// will measure them. Sources that failed recently come last, because a nearby source that hangs would delay every
// replication.
func (p *sourceSet) byResponseTime(bytes int64) []*sourceState {
	type measured struct {
		*sourceState
		steps time.Duration
	}
	var healthy, failedRecently []*sourceState
	var known []measured
	var at []int // positions of the measured sources in the result
	for _, s := range p.complete() {
		if !p.ready(s) || s.speed.hasRecentFailure(p.now()) {
			failedRecently = append(failedRecently, s)
			continue
		}
		if took := s.speed.responseTime(bytes); took > 0 {
			known = append(known, measured{s, took / responseStep})
			at = append(at, len(healthy))
		}
		healthy = append(healthy, s)
	}
	slices.SortStableFunc(known, func(a, b measured) int { return cmp.Compare(a.steps, b.steps) })
	for i, s := range known {
		healthy[at[i]] = s.sourceState
	}
	all := append(healthy, failedRecently...)
	silentLast(all)
	return all
}
