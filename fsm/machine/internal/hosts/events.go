package hosts

import (
	"slices"
	"strings"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/hostreport"
)

// maxEventError is the number of bytes that an event keeps of an error.
const maxEventError = 200

// RecordEvent adds an event to a host that has made contact.
func RecordEvent(tx *state.Tx, ref gallery.HostRef, event gallery.HostEvent) {
	if old := tx.HostStatus(ref); old != nil {
		row := *old
		addEvent(tx, &row, event)
		state.Put(tx, &row)
	}
}

func addEvent(tx *state.Tx, row *gallery.HostStatus, event gallery.HostEvent) {
	event.Time = tx.Now()
	row.Events = append([]gallery.HostEvent{event}, row.Events[:min(len(row.Events), gallery.MaxHostEvents-1)]...)
}

// addChanges adds an event to row for each notable difference from old.
func addChanges(tx *state.Tx, row, old *gallery.HostStatus) {
	if !apply.Knows(tx.View, feature.HostEvents) {
		return
	}

	if row.Online && !old.Online {
		addEvent(tx, row, gallery.HostEvent{Kind: "online"})
	}

	for _, now := range row.Images {
		var was gallery.HostImage
		sameName := func(i gallery.HostImage) bool { return i.Follow == now.Follow && i.Driver == now.Driver }
		if at := slices.IndexFunc(old.Images, sameName); at >= 0 {
			was = old.Images[at]
		}

		for _, held := range now.Versions {
			if held.Withdrawn && !slices.Contains(was.Versions, held) {
				addEvent(tx, row, gallery.HostEvent{Kind: "withdrew", Follow: now.Follow, Version: held.Version})
			}
		}
		if now.Current != was.Current && now.Current != "" {
			addEvent(tx, row, gallery.HostEvent{Kind: "switched", Follow: now.Follow, Version: now.Current})
		}
		if now.Error != "" && (was.Error == "" || was.Target != now.Target || row.Agent.Retry != old.Agent.Retry) {
			if apply.Knows(tx.View, feature.CheckVerdicts) {
				now.Error = hostreport.Summary(now.Error)
			}
			if apply.Knows(tx.View, feature.RolloutEvidence) {
				now.Error = hostreport.Shorten(now.Error, maxEventError)
			}
			addEvent(tx, row, gallery.HostEvent{
				Kind:    "failed",
				Follow:  now.Follow,
				Version: now.Target,
				Error:   strings.ToValidUTF8(now.Error[:min(len(now.Error), maxEventError)], ""),
			})
		}
	}

	if old.Online && !row.Online {
		addEvent(tx, row, gallery.HostEvent{Kind: "offline"})
	}
}
