package machine

import (
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

func nameReserved(ref gallery.VersionRef, by *gallery.DeletedVersion) error {
	return fail(gallery.ErrConflict, ref.String(), "a soft-deleted version has this name until %s; "+
		"use another number, or run loggia version restore or loggia version purge", by.Expires.Format(time.RFC3339))
}

// recordPurge logs a purge that is not the entry's own action.
func recordPurge(e *entry, ref gallery.VersionRef, caller, why string) {
	event := e.newEvent(&command.VersionPurge{Ref: ref})
	event.Caller, event.Note = caller, why
	appendEvent(e.Tx, *event)
}

// purgeWithParent purges a version whose definition or resource group is deleted.
func purgeWithParent(e *entry, d *gallery.DeletedVersion, caller, why string) {
	if e.knows(feature.PurgeRight) {
		recordPurge(e, d.Version.Ref, caller, why)
	}
	purgeVersion(e.Tx, d)
}

// noteSoftDeleteOff marks the event of a gallery write that turns soft delete off.
func noteSoftDeleteOff(e *entry, row, old *gallery.Gallery) {
	if e.knows(feature.PurgeRight) && old.SoftDeletePolicy().Enabled && !row.SoftDeletePolicy().Enabled {
		e.event.Note = strings.TrimSuffix("soft delete turned off; "+e.event.Note, "; ")
	}
}
