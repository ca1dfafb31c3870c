package hostview

import (
	"slices"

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
	return r.Cause == gallery.RolloutByFailures && slices.Contains(r.Aborted, r.Version) &&
		v.Version(ref) != nil && v.Revocation(ref) == nil &&
		!slices.ContainsFunc(v.Channel(r.Image, r.Channel).History, setSince)
}
