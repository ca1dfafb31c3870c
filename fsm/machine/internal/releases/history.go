package releases

import (
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// This file records who has changed a channel, and why.

// author is who has asked for a change, and the reason that they gave. It is zero for the cluster's own decisions.
type author struct{ id, name, reason string }

func authorOf(e *apply.Entry, reason string) author {
	if !e.Knows(feature.ReleaseAuthors) {
		return author{id: e.Principal}
	}
	by := author{id: e.Principal, reason: reason}
	if e.Origin != nil {
		by.name = e.Origin.CallerName
	}
	return by
}

func starterOf(r *gallery.Rollout) author { return author{r.CreatedBy, r.CreatedByName, r.Reason} }

// prepend returns a history with one more item, which is by the author, and without the items beyond the limit.
func (by author) prepend(history []gallery.ChannelMove, move gallery.ChannelMove) []gallery.ChannelMove {
	move.By = by.id
	move.ByName = by.name
	move.Reason = by.reason
	return append([]gallery.ChannelMove{move}, history[:min(len(history), gallery.MaxChannelHistory-1)]...)
}

func recordChannelMove(e *apply.Entry, by author, c *gallery.Channel, action gallery.ChannelAction, version gallery.Version,
	regions []gallery.RegionName) {
	c.History = by.prepend(c.History, gallery.ChannelMove{Action: action, Version: version, Regions: regions, Time: e.Now()})
}

// recordSetback adds a halt or an abort to r.Setbacks. The first one of a rollout is preceded by the rollout's start.
func recordSetback(tx *state.Tx, by author, r *gallery.Rollout) {
	action, isSetback := map[gallery.RolloutState]gallery.ChannelAction{
		gallery.RolloutHalted:  gallery.ChannelActionHalt,
		gallery.RolloutAborted: gallery.ChannelActionAbort,
	}[r.State]
	if !isSetback || !apply.Knows(tx.View, feature.ReleaseAuthors) {
		return
	}
	if !slices.ContainsFunc(r.Setbacks, func(m gallery.ChannelMove) bool { return m.Rollout == r.ID }) {
		start := gallery.ChannelMove{Action: gallery.ChannelActionStart, Version: r.Version, Time: r.Created, Rollout: r.ID}
		r.Setbacks = starterOf(r).prepend(r.Setbacks, start)
	}
	setback := gallery.ChannelMove{Action: action, Version: r.Version, Time: tx.Now(), Rollout: r.ID, Cause: r.Cause}
	r.Setbacks = by.prepend(r.Setbacks, setback)
}

// noteDisk adds the root of a version's OS disk to the event, which then identifies a file after the version's deletion.
func noteDisk(e *apply.Entry, image gallery.ImageRef, number gallery.Version) {
	row := e.Version(gallery.VersionRef{ImageRef: image, Version: number})
	if row == nil || !e.Knows(feature.ReleaseAuthors) {
		return
	}
	if root := e.OSRoot(row); root != "" {
		e.AddNote("disk " + root)
	}
}

// noteReason adds a reason to the event. Callers defer it: free text comes last, so that it cannot pass for another detail.
func noteReason(e *apply.Entry, reason string) {
	if reason != "" {
		e.AddNote("reason: " + reason)
	}
}
