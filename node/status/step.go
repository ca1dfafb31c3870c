package status

import (
	"fmt"
	"time"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// The steps of a copy, for people and programs. They only grow.
const (
	stepPaused    = "paused"
	stepCopying   = "copying"
	stepComparing = "comparing"          // what is there with what is wanted
	stepRetry     = "retry"              // at StepAt
	stepSource    = "waiting for source" // no byte comes
	stepStore     = "waiting for a store"
	stepKey       = "waiting for a key"
	stepRepair    = "waiting for repair"
	stepSlot      = "waiting for a slot" // of a node of the region
)

// silent is how long nothing may come before a copy is said to wait for its source.
const silent = 10 * time.Second

// explain says what happens to a copy that is not whole, what comes next, and what its ETA takes for granted.
func (b *Board) explain(v *state.View, p gallery.Replica, d *detail, out *v1.Replica) {
	out.Priority = string(p.Priority)
	if p.Paused != nil {
		out.Step, out.StepAt, out.Paused = stepPaused, p.Paused.Since, &v1.Pause{Since: p.Paused.Since, By: p.Paused.By}
		out.Rate, out.ETA = 0, 0
		return
	}
	store := v.Store(p.Store)
	wasComplete := !p.Finished.IsZero() // and cannot be read now: see View.ObservedStatus
	switch {
	case wasComplete && p.Reason == gallery.ReasonDamaged:
		out.Step = stepRepair
	case wasComplete && p.Reason == gallery.ReasonKeyUnavailable:
		out.Step = stepKey
	case wasComplete, p.Store == "", store != nil && store.Unserved != "" && d == nil:
		out.Step = stepStore
	case d != nil && d.Total == 0:
		out.Step = stepComparing
	case d != nil && d.Left() > 0 && d.Still > silent.Seconds():
		out.Step = stepSource
	case d != nil || p.Claim != nil:
		out.Step = stepCopying
	case p.NextRetry.After(b.o.Now()):
		out.Step, out.StepAt = stepRetry, p.NextRetry
	case p.Reason == gallery.ReasonNoSource:
		out.Step = stepSource
	default:
		out.Step = stepSlot
		if n := b.queues.ahead(v, p); n > 0 {
			out.ETANote = fmt.Sprintf("behind %d transfers", n)
			if n == 1 {
				out.ETANote = "behind 1 transfer"
			}
		}
	}
	if d != nil && out.Rate > 0 {
		out.ETANote = assumption(v, p, d.Live)
	}
}

// assumption says what an ETA takes for granted: the smallest limit that holds nearly all that comes, or that the rate stays as it was.
func assumption(v *state.View, p gallery.Replica, l peer.Live) string {
	var smallest *gallery.Limit
	for _, x := range v.Limits() {
		sum := 0.0
		for _, s := range l.Sources {
			if s.Failed == "" && covers(v, x.Key, p, gallery.RegionName(s.Name)) {
				sum += s.Rate
			}
		}
		if sum > near*float64(x.Rate) && sum > near*l.Rate && (smallest == nil || x.Rate < smallest.Rate) {
			smallest = x
		}
	}
	if smallest != nil {
		return fmt.Sprintf("limited to %s by %s", smallest.Rate, smallest.Key)
	}
	return "at the rate of the last 10 s"
}

// covers says whether a limit holds for what comes to a copy from a region. Where that has several nodes it is not known which one sends.
func covers(v *state.View, k gallery.LimitKey, p gallery.Replica, from gallery.RegionName) bool {
	senders := v.Nodes(from)
	switch {
	case from == p.Key.Region || len(senders) == 0: // a repository of the region itself
		return false
	case k.FromNode != "":
		return len(senders) == 1 && senders[0].ID == k.FromNode
	case k.ToNode != "":
		return p.Claim != nil && p.Claim.Node == k.ToNode
	}
	return (k.From == "" || k.From == from) && (k.To == "" || k.To == p.Key.Region)
}

// near is the part of a limit from which on a transfer is said to be held by it. Others may share it.
const near = 0.8

// note is a copy's step in words, for surfaces that have no fields of their own for it.
func note(r v1.Replica) string {
	text := r.Step
	switch {
	case r.Paused != nil:
		text = "paused since " + r.Paused.Since.UTC().Format(time.RFC3339)
		if r.Paused.By != "" {
			text += " by " + r.Paused.By
		}
	case r.Step == stepRetry && r.LastError != "":
		text = "retry at " + r.StepAt.UTC().Format(time.RFC3339) + " after " + r.Reason + ": " + r.LastError
	case r.Step == stepCopying && r.Total > 0:
		text = fmt.Sprintf("copying: %d of %d bytes", r.Have+r.Sent, r.Total)
		if r.Rate >= 1 {
			text += fmt.Sprintf(", %s from %s, %s left", gallery.Rate(r.Rate), r.Source, (time.Duration(r.ETA) * time.Second).Round(time.Second))
		}
	}
	if r.ETANote != "" {
		text += " (" + r.ETANote + ")"
	}
	if r.Age > 0 {
		text += fmt.Sprintf(", as of %.0f s ago", r.Age)
	}
	return text
}
