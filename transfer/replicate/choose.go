package replicate

import (
	"slices"
	"time"
)

// maxActiveSources is how many whole holders are asked at once. The others stand by: so whoever has had the disk longest, whom
// everybody knows, is spared where there are newer copies, which sources come first in their list.
const maxActiveSources = 3

// used returns the members and the whole holders that are chosen, and of those that stand by whoever has what none of them has: a
// holder may have lost something.
func (d *dispatcher) used() map[*sourceState]bool {
	out := map[*sourceState]bool{}
	var complete []*sourceState
	for _, s := range d.r.sourceSet.list() {
		switch {
		case !d.r.sourceSet.good(s):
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

// muchFaster is how many times as fast a source must be to go before a nearer one.
const muchFaster = 2

// trialAfter is how long a copy keeps to its first sources where no distances are said: many are over before others could show what they can do.
const trialAfter = 10 * time.Second

// choose says which of the good whole holders are asked: the first ones. Where distances are said the first are the nearest. Measurements may know better: the
// slowest makes place for one that is known to be much faster. Of those that stand by the first that is not measured is tried beside them, with one request at
// once: where distances are said from the beginning, elsewhere in a copy that takes long. Where nothing is said and other regions make the copy, too, who stands
// by is spared.
func (d *dispatcher) choose(complete []*sourceState) (chosen, standby []*sourceState) {
	if d.r.relayed.Load() {
		return splitUpstream(complete)
	}
	n := min(maxActiveSources, len(complete))
	chosen, standby = complete[:n:n], complete[n:]
	hasDistance := slices.ContainsFunc(complete, (*sourceState).hasDistance)
	if len(standby) == 0 || !hasDistance && len(d.peers) > 0 {
		return chosen, standby
	}
	now := d.r.sourceSet.now()
	chosen, standby = slices.Clone(chosen), slices.Clone(standby)
	trial := -1
	for i, s := range standby {
		rate, _ := s.speed.get()
		if rate == 0 {
			// One that is tried for long already has shown what it can do.
			if _, observedRate := d.observedRate(s, now); trial < 0 && !observedRate && (hasDistance || now.Sub(d.began) >= trialAfter) {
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

// slowest is the place of the slowest in a list, and its rate, of those that have shown one lately; negative: none has.
func (d *dispatcher) slowest(list []*sourceState, now time.Time) (at int, least float64) {
	at = -1
	for i, s := range list {
		if rate, observedRate := d.observedRate(s, now); observedRate && (at < 0 || rate < least) {
			at, least = i, rate
		}
	}
	return at, least
}

// observedRate is the rate of a source that was measured lately, or else what a flight brings that has been under way for so long: from a very slow source the first
// takes minutes to land.
func (d *dispatcher) observedRate(s *sourceState, now time.Time) (rate float64, observedRate bool) {
	if rate = s.speed.recentRate(now); rate > 0 {
		return rate, true
	}
	for f := range d.requests {
		if took := now.Sub(f.began); f.from == s && took >= trialAfter {
			rate, observedRate = max(rate, float64(f.bytes.Load())/took.Seconds()), true
		}
	}
	return rate, observedRate
}

// hasDistance says whether the source's distance is.
func (s *sourceState) hasDistance() bool { return s.far.Load() != 0 }

// onTrial says whether a whole holder is farther than another one that is asked, or would stand by, and nothing is measured of it: it shows with one request
// at once what it can do.
func (d *dispatcher) onTrial(s *sourceState) bool {
	if rate, _ := s.speed.get(); rate != 0 || s.peer != nil {
		return false
	}
	if slices.Index(d.r.sourceSet.complete(), s) >= maxActiveSources {
		return true
	}
	for u := range d.used() {
		if u.peer == nil && CompareDistance(u.far.Load(), s.far.Load()) < 0 {
			return true
		}
	}
	return false
}
