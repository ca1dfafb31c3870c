package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func versionRevoke(e *entry, c *command.VersionRevoke) (*none, error) {
	version := e.Version(c.Ref)
	if version == nil {
		return nil, notFound("version", c.Ref)
	}
	if c.Undo {
		e.addNote("undo")
		if e.Revocation(version.Ref) != nil {
			setRevocation(e.Tx, version.Ref, nil)
			recordOnChannels(e, version.Ref, gallery.ChannelActionUnrevoke)
		}
		if e.knows(feature.RecordedUndo) { // even if it is not revoked: a restore may have lost a revocation that hosts still know
			row := gallery.Moderation{Version: version.Ref}
			if old := e.Moderation(version.Ref); old != nil {
				row = *old
			}
			row.RevocationUndone = e.Index()
			putModeration(e.Tx, &row)
		}
		return nil, nil
	}
	e.addNote("reason: " + c.Reason)
	recordOnChannels(e, version.Ref, gallery.ChannelActionRevoke)
	setRevocation(e.Tx, version.Ref, &gallery.Revocation{Reason: c.Reason, By: e.Principal, Time: e.Now()})
	return nil, nil
}

// setRevocation stores the revocation of a version, or removes it if r is nil. Both clear the record of an earlier
// undo.
func setRevocation(tx *state.Tx, ref gallery.VersionRef, r *gallery.Revocation) {
	old := tx.Moderation(ref)
	if r == nil && tx.Revocation(ref) == nil && state.RevocationUndone(tx.View, ref) == 0 {
		return
	}
	row := gallery.Moderation{Version: ref}
	if old != nil {
		row = *old
	}
	row.Revocation, row.RevocationUndone = r, 0
	putModeration(tx, &row)
}

// recordOnChannels adds to the history of each channel that has the version.
func recordOnChannels(e *entry, ref gallery.VersionRef, action gallery.ChannelAction) {
	for _, old := range e.Channels(ref.ImageRef) {
		regions := e.ChannelRegions(old, ref.Version)
		if len(regions) == 0 {
			continue
		}
		if len(regions) == len(e.Regions()) {
			regions = nil
		}
		row := *old
		recordChannelMove(e, &row, action, ref.Version, regions)
		putChannel(e, &row)
	}
}
