package replication

import (
	"slices"
	"time"

	"loggia/gallery"
)

// The packs of an interrupted replica are in no index, so only its own next job finds them. A related build that went
// first would fetch their data again. It therefore waits for the interrupted one, as it would for a job.

// receipts adds up what the leases of a replica have received. The cluster state has only the figure of the last one.
type receipts struct {
	epoch           uint64 // of the last lease
	earlier, latest int64
}

// update takes the replica's row and its job on this node, which may be nil, and returns the sum.
func (s *receipts) update(row *gallery.Replica, j *job) int64 {
	var epoch uint64
	switch {
	case row.Claim != nil:
		epoch = row.Claim.Epoch
	case len(row.Tried) > 0:
		epoch = row.Tried[len(row.Tried)-1]
	default:
		*s = receipts{}
		return 0
	}
	if epoch != s.epoch {
		*s = receipts{epoch: epoch, earlier: s.earlier + s.latest}
	}
	s.latest = max(s.latest, row.Progress.Sent)
	if j != nil {
		if p, _ := j.progress(); p.Epoch == epoch {
			s.latest = max(s.latest, p.Progress.Sent)
		}
	}
	return s.earlier + s.latest
}

// retriesSoon reports whether a replica is in a backoff that was short when it began. The backoff grows with each
// failure, so one that keeps failing holds nothing back.
func (h *history) retriesSoon(row *gallery.Replica, now time.Time) bool {
	if !row.NextRetry.Equal(h.retryAt) {
		h.retryAt = row.NextRetry
		h.shortBackoff = row.NextRetry.Sub(now) <= dependencyTimeout
	}
	return h.shortBackoff && row.NextRetry.After(now) && row.Reason != gallery.ReasonStoreFull
}

// interrupted reports whether a replica has data from earlier jobs, and will probably continue soon.
func (r *demand) interrupted() bool {
	return !r.active() && r.received >= minSharedBytes && r.worthWaitingFor()
}

// trails reports whether an interrupted replica has received so much more than r that it would be worth waiting for.
func (r *demand) trails(other *demand) bool {
	return other.rank >= r.rank && other.received > 2*r.received && sharedFactor*other.received >= r.most && !r.manyTries
}

// findInterrupted lists the interrupted replicas, and notes which others follow them.
func (p *planner) findInterrupted(queue []*demand) {
	for _, other := range slices.Concat(queue, p.retrying) {
		if !other.interrupted() {
			continue
		}
		p.interrupted = append(p.interrupted, other)
		for _, r := range queue {
			if r.trails(other) && r.follows(other) {
				p.trailing[r] = true
				p.resumes[other] = true
			}
		}
	}
}
