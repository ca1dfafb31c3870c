package state

import (
	"iter"
	"slices"
	"time"

	"loggia/gallery"
)

// Retention must not undo a publish or a restore. So only the versions that are both higher and later count against a
// version, and a restore resets its age.

// arrival returns when a version was published, or last restored.
func arrival(row *gallery.ImageVersion) time.Time {
	if row.Undeleted.IsZero() {
		return row.Created
	}
	return row.Undeleted
}

// rankingAgainst returns the highest versions that count against row. If row arrived in the order of its number, that
// is the cached ranking of its class.
func (r *Retention) rankingAgainst(row *gallery.ImageVersion) *ranking {
	class := r.classOf(row)
	highest := r.rankingOf(class)
	higherButEarlier := func(other *gallery.ImageVersion) bool {
		return other.Created.Before(arrival(row)) && other.Ref.Version.Compare(row.Ref.Version) > 0
	}
	outOfOrder := slices.ContainsFunc(highest.all, higherButEarlier) || slices.ContainsFunc(highest.healthy, higherButEarlier)
	if r.keepsArrivals && outOfOrder {
		return r.rank(class, r.higherAndLater(row))
	}
	return highest
}

// higherAndLater yields, highest first, the versions above row that were published since its arrival.
func (r *Retention) higherAndLater(row *gallery.ImageVersion) iter.Seq[*gallery.ImageVersion] {
	if r.all == nil {
		r.all = slices.Collect(r.highestFirst)
	}
	since := arrival(row)
	return func(yield func(*gallery.ImageVersion) bool) {
		for _, other := range r.all {
			if other.Ref.Version.Compare(row.Ref.Version) <= 0 {
				return
			}
			if !other.Created.Before(since) && !yield(other) {
				return
			}
		}
	}
}

// keptAsArrival explains why the policy keeps row, if it would not keep it by its number alone. Otherwise it returns "".
func (r *Retention) keptAsArrival(row *gallery.ImageVersion) string {
	switch byNumber, _ := r.rule(row, r.rankingOf(r.classOf(row)).all); {
	case byNumber == gallery.RetentionKeep:
		return ""
	case row.Undeleted.IsZero():
		return "published after higher versions, which do not count against it"
	}
	return "restored after higher versions, which do not count against it"
}
