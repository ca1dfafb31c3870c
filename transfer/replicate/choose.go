package replicate

import (
	"slices"
	"time"
)

// maxActiveSources is how many complete sources are used at once. The others are on standby. Newer replicas come first in
// the list, which keeps load off the origin.
const maxActiveSources = 3

// activeSources returns the sources that may get requests: all usable peers and the chosen complete sources. It adds a
// standby source if all of those lack a piece, since a complete source may have lost data.
func (d *dispatcher) activeSources() map[*sourceState]bool {
	out := map[*sourceState]bool{}
	var complete []*sourceState
	for _, s := range d.r.sourceSet.list() {
		switch {
		case !d.r.sourceSet.usable(s):
		case s.peer == nil:
			complete = append(complete, s)
		default:
			out[s] = true
		}
	}
	chosen, standby := d.choose(complete)
	for _, s := range chosen {
		out[s] = true
	}
	if len(standby) == 0 || !slices.ContainsFunc(d.open, func(p *piece) bool { return len(p.misses) > 0 }) {
		return out
	}
	for _, s := range standby {
		if d.needed(s, out) {
			out[s] = true
		}
	}
	return out
}

// muchFaster is the factor by which a source must be faster to be preferred to a nearer one.
const muchFaster = 2

// trialAfter is how long a run without link costs waits before it tries standby sources. Many runs end sooner.
const trialAfter = 10 * time.Second

// choose divides the usable complete sources into active and standby. The first maxActiveSources are active; with link
// costs these are the nearest. A standby source that is known to be much faster replaces the slowest active one.
//
// The first unmeasured standby source is also made active, as a trial with one request at a time. With link costs, the
// trial starts immediately. Without them, it starts after trialAfter, and no standby source is used while the run has
// peers.
func (d *dispatcher) choose(complete []*sourceState) (chosen, standby []*sourceState) {
	if d.r.relayed.Load() {
		return splitUpstream(complete)
	}

	n := min(maxActiveSources, len(complete))
	chosen, standby = complete[:n:n], complete[n:]
	hasCosts := slices.ContainsFunc(complete, (*sourceState).hasLinkCost)
	if len(standby) == 0 || !hasCosts && len(d.peers) > 0 {
		return chosen, standby
	}

	now := d.r.sourceSet.now()
	chosen = slices.Clone(chosen)
	standby = slices.Clone(standby)
	trial := -1
	for i, s := range standby {
		rate, _ := s.speed.get()
		if rate == 0 {
			// A trial that has already run for trialAfter counts as a measurement.
			if _, observed := d.observedRate(s, now); trial < 0 && !observed && (hasCosts || now.Sub(d.began) >= trialAfter) {
				trial = i
			}
			continue
		}
		if at, least := d.slowest(chosen, now); at >= 0 && rate > muchFaster*least {
			chosen[at], standby[i] = s, chosen[at]
		}
	}

	if trial >= 0 {
		chosen, standby = append(chosen, standby[trial]), slices.Delete(standby, trial, trial+1)
	}
	return chosen, standby
}

// slowest returns the index and rate of the slowest source that has an observed rate. The index is -1 if none has.
func (d *dispatcher) slowest(list []*sourceState, now time.Time) (at int, least float64) {
	at = -1
	for i, s := range list {
		if rate, observed := d.observedRate(s, now); observed && (at < 0 || rate < least) {
			at = i
			least = rate
		}
	}
	return at, least
}

// observedRate returns a source's recently measured rate, or else the rate of a request that has been open for
// trialAfter. The first request to a very slow source can take minutes.
func (d *dispatcher) observedRate(s *sourceState, now time.Time) (rate float64, observed bool) {
	rate = s.speed.recentRate(now)
	if rate > 0 {
		return rate, true
	}
	for f := range d.requests {
		if took := now.Sub(f.began); f.from == s && took >= trialAfter {
			rate = max(rate, float64(f.bytes.Load())/took.Seconds())
			observed = true
		}
	}
	return rate, observed
}

func (s *sourceState) hasLinkCost() bool { return s.linkCost.Load() != 0 }

// onTrial reports whether s is active only to measure it: an unmeasured complete source that would otherwise be on
// standby, or has a higher link cost than another active one. Such a source gets one request at a time.
func (d *dispatcher) onTrial(s *sourceState) bool {
	if rate, _ := s.speed.get(); rate != 0 || s.peer != nil {
		return false
	}
	if slices.Index(d.r.sourceSet.complete(), s) >= maxActiveSources {
		return true
	}
	for u := range d.activeSources() {
		if u.peer == nil && CompareDistance(u.linkCost.Load(), s.linkCost.Load()) < 0 {
			return true
		}
	}
	return false
}
