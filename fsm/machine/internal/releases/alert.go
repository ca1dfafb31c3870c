package releases

import (
	"fmt"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// logRolloutAlert logs an alert for a rollout that has just stopped, unless a user has only paused it. The alert is
// Failed if the rollout has failed or waits for a decision. It omits the hosts' errors, which can contain secrets.
func logRolloutAlert(tx *state.Tx, r *gallery.Rollout) {
	event := gallery.Event{
		Operation: gallery.AlertRolloutHalted,
		Resource:  (&command.ChannelSet{Image: r.Image, Name: r.Channel}).Action(tx).ID,
		Status:    gallery.EventSucceeded,
	}
	switch {
	case r.State == gallery.RolloutCompleted:
		event.Operation = gallery.AlertRolloutCompleted
	case r.State == gallery.RolloutAborted:
		event.Operation = gallery.AlertRolloutAborted
	case r.State == gallery.RolloutPaused && r.Cause == gallery.RolloutByRequest:
		return
	}
	if r.Active() || r.Cause.IsFailure() {
		event.Status, event.Code = gallery.EventFailed, string(r.Cause)
	}

	event.Note = fmt.Sprintf("%s: rollout of %s %s", r, r.Version, r.State)
	if r.Cause != "" {
		event.Note += fmt.Sprintf(" (%s)", r.Cause)
	}
	if len(r.Failures) > 0 {
		event.Note += fmt.Sprintf("; failed hosts: %d, first: %s", r.Failed(), r.Failures[0].Host)
	}
	apply.AppendAlert(tx, event)
}
