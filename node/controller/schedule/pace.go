package schedule

import (
	"encoding/binary"
	"fmt"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
)

// Beginning holds the times from which a repository's jobs are scheduled. They come from the cluster state, so restarts
// do not change them.
type Beginning struct {
	Stored  time.Time // time of its earliest replica or tombstone; zero if unknown
	Garbage time.Time // time of its earliest tombstone; zero if there is none
	Damaged bool      // one of its replicas is damaged
}

// Beginnings returns the Beginning of each repository in a store.
func Beginnings(v *state.View, id gallery.StoreID) map[gallery.RepositoryKey]Beginning {
	out := map[gallery.RepositoryKey]Beginning{}
	for _, r := range v.ReplicasOfStore(id) {
		b := out[r.Repository()]
		b.Stored = earliest(b.Stored, r.Started, r.Finished)
		if b.Stored.IsZero() {
			b.Stored = r.Wanted
		}
		b.Damaged = b.Damaged || r.Damaged()
		out[r.Repository()] = b
	}
	for _, t := range v.TombstonesOfStore(id) {
		b := out[t.Repository]
		b.Stored, b.Garbage = earliest(b.Stored, t.Time), earliest(b.Garbage, t.Time)
		out[t.Repository] = b
	}
	return out
}

// earliest returns the earliest non-zero time.
func earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if first.IsZero() || !t.IsZero() && t.Before(first) {
			first = t
		}
	}
	return first
}

// Pace adds jitter to a job's schedule, so that nodes and repositories are not all due at once. The jitter is a hash of
// node and repository, and so survives restarts.
type Pace struct {
	Self  gallery.NodeID
	Began time.Time // when this node started
}

// The limits of the jitter.
const (
	startupSpread = 2 * time.Minute // overdue jobs are spread over at most this long after a start
	jitterDivisor = 10              // a job runs early by less than 1/jitterDivisor of its interval
)

// Due returns since + wait, moved earlier by the jitter. Jobs that are overdue when the node starts are spread out.
func (p Pace) Due(k gallery.RepositoryKey, since time.Time, wait time.Duration) time.Time {
	at := since.Add(wait - p.spread(k, wait/jitterDivisor))
	if first := p.Began.Add(p.spread(k, min(wait, startupSpread))); at.Before(first) {
		return first
	}
	return at
}

// spread returns a duration below most that is uniformly distributed over nodes and repositories.
func (p Pace) spread(k gallery.RepositoryKey, most time.Duration) time.Duration {
	h := digest.Of(fmt.Appendf(nil, "%s/%s/%d/%s", p.Self, k.Store, k.Slot, k.Domain))
	const parts = 1 << 16
	return most / parts * time.Duration(binary.BigEndian.Uint16(h[:]))
}
