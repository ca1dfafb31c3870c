package replicate

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// ranked is a source with what its rank goes by, read once: other goroutines measure it while the list is put in order.
type ranked struct {
	*sourceState
	rate  float64 // 0: not measured
	far   uint32  // 0: nobody says
	class int     // how often it is muchFaster slower than the fastest; 0: not measured
}

// rank puts the best first. Of what is not measured the best is thought: so it is measured soon. Where distances are said the nearest come first, but
// for those that are much slower than the fastest; else the fastest. Those that are alike keep their order.
func rank(list []*sourceState) {
	order := make([]ranked, len(list))
	best, hasDistance := 0.0, false
	for i, s := range list {
		rate, _ := s.speed.get()
		order[i] = ranked{sourceState: s, rate: rate, far: s.far.Load()}
		best, hasDistance = max(best, rate), hasDistance || order[i].far != 0
	}
	for i, r := range order {
		if r.rate > 0 {
			order[i].class = int(math.Log2(best/r.rate) / math.Log2(muchFaster))
		}
	}
	compare := byRate
	if hasDistance {
		compare = byDistance
	}
	slices.SortStableFunc(order, compare)
	for i, r := range order {
		list[i] = r.sourceState
	}
}

// byRate compares what is measured and what is not as healthy: what is not is the best, and all of it alike.
func byRate(a, b ranked) int {
	if a.rate == 0 || b.rate == 0 {
		return cmp.Compare(a.rate, b.rate)
	}
	return cmp.Compare(b.rate, a.rate)
}

func byDistance(a, b ranked) int {
	return cmp.Or(cmp.Compare(a.class, b.class), CompareDistance(a.far, b.far))
}

// byResponseTime returns the good whole holders for a request whose answer is about so many bytes: who is done soonest comes first, by times in steps of
// farPer, which noise hardly crosses. What is not measured keeps its place, and the others are put in order round it: chunks are asked of it, too, and
// measure it. Who failed lately is the last resort, since one that is near and says nothing would hold up every tree of every copy.
func (p *sourceSet) byResponseTime(bytes int64) []*sourceState {
	type measured struct {
		*sourceState
		steps time.Duration
	}
	var healthy, failedRecently []*sourceState
	var known []measured
	var at []int // of healthy
	for _, s := range p.complete() {
		if !p.ready(s) || s.speed.hasRecentFailure(p.now()) {
			failedRecently = append(failedRecently, s)
			continue
		}
		if took := s.speed.responseTime(bytes); took > 0 {
			known, at = append(known, measured{s, took / rttStep}), append(at, len(healthy))
		}
		healthy = append(healthy, s)
	}
	slices.SortStableFunc(known, func(a, b measured) int { return cmp.Compare(a.steps, b.steps) })
	for i, s := range known {
		healthy[at[i]] = s.sourceState
	}
	return append(healthy, failedRecently...)
}
