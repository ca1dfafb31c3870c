package backup

import (
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// rotation decides which backups to delete.
type rotation struct {
	keep     int
	interval time.Duration
	// recovered is the Raft index at which the last recovery or restore began its log. Earlier backups have lower ones.
	recovered uint64
	// held means that the operator has not yet accepted that recovery, and may need any earlier backup.
	held bool
}

func rotationOf(v *state.View, keep int, interval time.Duration) rotation {
	hold := v.ExpiryHold()
	return rotation{keep, interval, v.Cluster().Generation, hold != nil && hold.Reason == gallery.HoldRecovery}
}

// surplus returns the files beyond keep, given all files oldest first. It first takes those that follow a kept one by
// less than the interval, so that a burst of changes does not shorten the history, and then the oldest.
func (r rotation) surplus(files []file) (surplus []file) {
	if r.held {
		files = slices.DeleteFunc(slices.Clone(files), func(f file) bool { return f.index < r.recovered })
	}
	excess := len(files) - r.keep
	var kept []file
	for i, f := range files {
		last := i == len(files)-1 || f.index < r.recovered && files[i+1].index >= r.recovered // overall, or before the recovery
		if len(surplus) < excess && !last && i > 0 && f.time.Sub(kept[len(kept)-1].time).Abs() < r.interval {
			surplus = append(surplus, f)
		} else {
			kept = append(kept, f)
		}
	}
	return append(surplus, kept[:max(0, len(kept)-r.keep)]...)
}
