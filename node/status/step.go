package status

import (
	"fmt"
	"strings"
	"time"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/textinput"
)

// The steps of a replication. Programs rely on these values, so they may be added to but not changed.
const (
	stepPaused    = "paused"
	stepCopying   = "copying"
	stepComparing = "comparing"          // finding the chunks that the region lacks
	stepRetry     = "retry"              // at StepAt
	StepSource    = "waiting for source" // no data is arriving
	StepStore     = "waiting for a store"
	stepKey       = "waiting for a key"
	stepRepair    = "waiting for repair"
	StepSlot      = "waiting for a slot" // on a node of the region
)

// sourceStallTime is how long a transfer may receive nothing before it is shown as waiting for its source.
const sourceStallTime = 10 * time.Second

// NoteSlowStore is the note of a transfer that spends most of its time waiting for its own store.
const NoteSlowStore = "limited by the target store"

// explain fills in the current or next step of an incomplete replica, and the assumption behind its ETA.
func (t *Transfers) explain(v *state.View, p gallery.Replica, d *detail, out *v1.Replica) {
	out.Priority = string(p.Priority)
	if p.Paused != nil {
		out.Step = stepPaused
		out.StepAt = p.Paused.Since
		out.Paused = &v1.Pause{Since: p.Paused.Since, By: p.Paused.By}
		if region := v.Region(p.Key.Region); region != nil && region.Paused != nil {
			out.Paused.WholeRegion = true
			out.ETANote = "the whole region is paused"
		}
		out.Rate = 0
		out.ETA = 0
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
		out.Step = StepStore
	case d != nil && d.Step != "": // it is queued, or its transfer waits for the store
		out.Step = d.Step
		out.ETANote = d.Note
	case d != nil && d.Total == 0 && d.Still <= sourceStallTime.Seconds():
		out.Step = stepComparing
	case d != nil && (d.Left() > 0 || d.Total == 0) && d.Still > sourceStallTime.Seconds():
		out.Step = StepSource
	case d != nil || p.Claim != nil:
		out.Step = stepCopying
	case p.NextRetry.After(t.Clock.Now()):
		out.Step = stepRetry
		out.StepAt = p.NextRetry
	case p.Reason == gallery.ReasonNoSource:
		out.Step = StepSource
	case AwaitsReindex(v, &p): // a node without a lease is not polled for its waits
		out.Step = StepStore
		out.ETANote = NoteReindex
	default:
		out.Step = StepSlot
	}
}

// assumption says what an ETA is based on: the smallest saturated limit that covers nearly all of the transfer, or else
// the recent rate. all has every running transfer, since several can saturate a limit together.
func assumption(v *state.View, p gallery.Replica, l peer.Live, all map[gallery.ReplicaKey]detail) string {
	var smallest *gallery.Limit
	text := "at the rate of the last 10 s"
	for _, limit := range v.Limits() {
		own := rateUnder(v, limit.Key, p, l)
		if own <= saturation*l.Rate || smallest != nil && limit.Rate >= smallest.Rate {
			continue
		}

		total := own
		transfers := 1
		for key, other := range all {
			if other.Waiting != "" {
				continue
			}
			if row := v.Replica(key); row != nil && key != p.Key {
				if rate := rateUnder(v, limit.Key, *row, other.Live); rate > 0 {
					total = total + rate
					transfers = transfers + 1
				}
			}
		}
		if total <= saturation*float64(limit.Rate) {
			continue
		}

		smallest, text = limit, fmt.Sprintf("limited to %s by %s", limit.Rate, limit.Key)
		if transfers > 1 {
			text += fmt.Sprintf(", shared by %d transfers", transfers)
		}
	}

	if l.Saved > 0 {
		text += "; an upper bound, because deltas are in use"
	}
	return text
}

// rateUnder returns the part of a transfer's rate that counts against a limit.
func rateUnder(v *state.View, limit gallery.LimitKey, p gallery.Replica, l peer.Live) (rate float64) {
	for _, s := range l.Sources {
		if s.Failed == "" && covers(v, limit, p, gallery.RegionName(s.Name)) {
			rate += s.Rate
		}
	}
	return rate
}

// sentLocally returns the bytes of a running transfer that came from its own region.
func sentLocally(region gallery.RegionName, l peer.Live) (bytes int64) {
	for _, s := range l.Sources {
		if name, _, _ := strings.Cut(s.Name, " "); name == string(region) {
			bytes += s.Bytes
		}
	}
	return min(bytes, l.Sent)
}

// covers reports whether a limit applies to a replica's traffic from a region. If that region has several nodes, the
// sender is unknown, so their node limits do not count.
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

// saturation is the share of a limit above which transfers count as slowed by it. Several may share the limit.
const saturation = 0.8

// note describes a replica's step in words, for APIs that have no fields for it.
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
			text += fmt.Sprintf(", %s from %s", gallery.Rate(r.Rate), r.Source)
		}
		if r.ETA > 0 {
			text += ", " + textinput.FormatDuration(time.Duration(r.ETA)*time.Second) + " left"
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
