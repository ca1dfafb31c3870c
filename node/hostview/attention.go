package hostview

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// NeedsAttention reports whether a rollout has stopped without anyone's request. One that aborted itself counts until
// its version is revoked or deleted, or its channel is set.
func NeedsAttention(v *state.View, r *gallery.Rollout) bool {
	if r.Active() {
		return r.State == gallery.RolloutHalted || r.Cause == gallery.RolloutByRecovery
	}
	setSince := func(m gallery.ChannelMove) bool {
		return m.Action == gallery.ChannelActionSet && m.Time.After(r.Updated)
	}
	ref := gallery.VersionRef{ImageRef: r.Image, Version: r.Version}
	return r.Cause.IsFailure() && slices.Contains(r.Aborted, r.Version) &&
		v.Version(ref) != nil && v.Revocation(ref) == nil &&
		!slices.ContainsFunc(v.Channel(r.Image, r.Channel).History, setSince)
}

// Stuck says why a running rollout cannot progress, or returns "". It evaluates hosts only if the answer may be yes.
func Stuck(v *state.View, r *gallery.Rollout, now time.Time) string {
	overdue := !r.BusySince.IsZero() && r.BusyFor(now) >= time.Hour
	if r.State != gallery.RolloutRunning || !overdue && len(failedRegions(v, r)) == 0 {
		return ""
	}
	p := New(v).Progress(r)
	switch _, note := p.current(); {
	case len(p.blocked) > 0:
		return note
	case overdue:
		return fmt.Sprintf("wave %d has taken over an hour, and is %s", len(r.Waves),
			cmp.Or(note, fmt.Sprintf("waiting for %d of its hosts", p.Updating)))
	}
	return ""
}

// failedRegions lists the regions that lack a rollout's version because a replica has failed.
func failedRegions(v *state.View, r *gallery.Rollout) (regions []string) {
	if row := v.Version(gallery.VersionRef{ImageRef: r.Image, Version: r.Version}); row != nil {
		for _, s := range v.ObservedStatus(row) {
			if !s.Present && slices.ContainsFunc(s.Replicas, func(r gallery.Replica) bool { return r.Reason != "" }) {
				regions = append(regions, string(s.Region))
			}
		}
	}
	return regions
}
