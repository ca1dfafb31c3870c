package releases

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// This file has the rules that follow an aborted rollout.

// setSkipped stores whether latest skips a version.
func setSkipped(tx *state.Tx, ref gallery.VersionRef, skipped bool) {
	if outcome := tx.RolloutOutcome(ref); outcome.SkippedByLatest != skipped {
		outcome.SkippedByLatest = skipped
		state.Put(tx, &outcome)
	}
}

// SkipEarlierFailures runs when the cluster reaches feature.SkippedFailures, for the rollouts that were aborted before.
func SkipEarlierFailures(tx *state.Tx) {
	for _, r := range tx.Rollouts() {
		for _, number := range r.Aborted {
			setSince := func(m gallery.ChannelMove) bool {
				mayBeLater := number != r.Version || !m.Time.Before(r.Updated) // only the last abort has a time
				return m.Action == gallery.ChannelActionSet && m.Version == number && mayBeLater
			}
			released := func(c *gallery.Channel) bool { return slices.ContainsFunc(c.History, setSince) }
			ref := gallery.VersionRef{ImageRef: r.Image, Version: number}
			if tx.RolloutOutcome(ref).FailedOn != "" && !slices.ContainsFunc(tx.Channels(r.Image), released) {
				setSkipped(tx, ref, true)
			}
		}
	}
}

// undoneRollout is View.UndoneRollout from the cluster version on at which apply heeds it.
func undoneRollout(e *apply.Entry, c *gallery.Channel) *gallery.Rollout {
	if !e.Knows(feature.UndoneRollouts) {
		return nil
	}
	return e.UndoneRollout(c)
}

// checkRollbackAfterAbort refuses a rollback whose sender may not know that the release has already been undone. It would
// take the good version off the channel.
func checkRollbackAfterAbort(e *apply.Entry, c *gallery.Channel, p command.Precondition) error {
	r := undoneRollout(e, c)
	if r == nil || p.ETag != 0 {
		return nil
	}
	return apply.Fail(gallery.ErrConflict, c.String(), "the rollout of %s is already aborted, so a rollback would remove the "+
		"version before it; to do that, use loggia channel rollback --from VERSION, or send the channel's etag in If-Match", r.Version)
}
