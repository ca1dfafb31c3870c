package replicate

import (
	"slices"
	"time"
)

// maxWhole is how many whole holders are asked at once. The others stand by: so whoever has had the disk longest, whom
// everybody knows, is spared where there are newer copies, which sources come first in their list.
const maxWhole = 3

// used returns the members and the whole holders that are chosen, and of those that stand by whoever has what none of them has: a
// holder may have lost something.
func (d *dispatcher) used() map[*place]bool {
	out := map[*place]bool{}
	var whole []*place
	for _, s := range d.r.places.list() {
		switch {
		case !d.r.places.good(s):
		case s.member == nil:
			whole = append(whole, s)
		default:
			out[s] = true
		}
	}
	chosen, standing := d.choose(whole)
	for _, s := range chosen {
		out[s] = true
	}
	if len(standing) == 0 || !slices.ContainsFunc(d.open, func(p *piece) bool { return len(p.not) > 0 }) {
		return out
	}
	for _, s := range standing {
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
func (d *dispatcher) choose(whole []*place) (chosen, standing []*place) {
	if d.r.relayed.Load() {
		return splitUpstream(whole)
	}
	n := min(maxWhole, len(whole))
	chosen, standing = whole[:n:n], whole[n:]
	said := slices.ContainsFunc(whole, (*place).said)
	if len(standing) == 0 || !said && len(d.members) > 0 {
		return chosen, standing
	}
	now := d.r.places.now()
	chosen, standing = slices.Clone(chosen), slices.Clone(standing)
	trial := -1
	for i, s := range standing {
		rate, _ := s.speed.get()
		if rate == 0 {
			// One that is tried for long already has shown what it can do.
			if _, shown := d.shown(s, now); trial < 0 && !shown && (said || now.Sub(d.began) >= trialAfter) {
				trial = i
			}
			continue
		}
		if at, least := d.slowest(chosen, now); at >= 0 && rate > muchFaster*least {
			chosen[at], standing[i] = s, chosen[at]
		}
	}
	if trial >= 0 {
		chosen, standing = append(chosen, standing[trial]), slices.Delete(standing, trial, trial+1)
	}
	return chosen, standing
}

// slowest is the place of the slowest in a list, and its rate, of those that have shown one lately; negative: none has.
func (d *dispatcher) slowest(list []*place, now time.Time) (at int, least float64) {
	at = -1
	for i, s := range list {
		if rate, shown := d.shown(s, now); shown && (at < 0 || rate < least) {
			at, least = i, rate
		}
	}
	return at, least
}

// shown is the rate of a source that was measured lately, or else what a flight brings that has been under way for so long: from a very slow source the first
// takes minutes to land.
func (d *dispatcher) shown(s *place, now time.Time) (rate float64, shown bool) {
	if rate = s.speed.lately(now); rate > 0 {
		return rate, true
	}
	for f := range d.flights {
		if took := now.Sub(f.began); f.from == s && took >= trialAfter {
			rate, shown = max(rate, float64(f.bytes.Load())/took.Seconds()), true
		}
	}
	return rate, shown
}

// said says whether the source's distance is.
func (s *place) said() bool { return s.far.Load() != 0 }

// doubtful says whether a whole holder is farther than another one that is asked, or would stand by, and nothing is measured of it: it shows with one request
// at once what it can do.
func (d *dispatcher) doubtful(s *place) bool {
	if rate, _ := s.speed.get(); rate != 0 || s.member != nil {
		return false
	}
	if slices.Index(d.r.places.whole(), s) >= maxWhole {
		return true
	}
	for u := range d.used() {
		if u.member == nil && CompareDistance(u.far.Load(), s.far.Load()) < 0 {
			return true
		}
	}
	return false
}
