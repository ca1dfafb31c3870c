package releases

import (
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func versionRevoke(e *apply.Entry, c *command.VersionRevoke) (*apply.None, error) {
	version := e.Version(c.Ref)
	if version == nil {
		return nil, apply.NotFound("version", c.Ref)
	}

	if c.Undo {
		e.AddNote("undo")
		if e.Revocation(version.Ref) != nil {
			SetRevocation(e.Tx, version.Ref, nil)
			recordOnChannels(e, authorOf(e, ""), version.Ref, gallery.ChannelActionUnrevoke)
		}
		if e.Knows(feature.RecordedUndo) { // even if it is not revoked: a restore may have lost a revocation that hosts still know
			row := gallery.Moderation{Version: version.Ref}
			if old := e.Moderation(version.Ref); old != nil {
				row = *old
			}
			row.RevocationUndone = e.Index()
			putModeration(e.Tx, &row)
		}
		return nil, nil
	}

	e.AddNote("reason: " + c.Reason)
	by := authorOf(e, strings.ToValidUTF8(c.Reason[:min(len(c.Reason), gallery.MaxReleaseReason)], ""))
	for _, r := range e.RolloutsOfImage(c.Ref.ImageRef) {
		if r.Version == c.Ref.Version {
			abortRollout(e, by, r, gallery.RolloutByRevocation)
		}
	}
	recordOnChannels(e, by, version.Ref, gallery.ChannelActionRevoke)
	SetRevocation(e.Tx, version.Ref, &gallery.Revocation{Reason: c.Reason, By: e.Principal, Time: e.Now()})
	return nil, nil
}

// SetRevocation stores the revocation of a version, or removes it if r is nil. Both clear the record of an earlier
// undo.
func SetRevocation(tx *state.Tx, ref gallery.VersionRef, r *gallery.Revocation) {
	old := tx.Moderation(ref)
	if r == nil && tx.Revocation(ref) == nil && tx.RevocationUndone(ref) == 0 {
		return
	}
	row := gallery.Moderation{Version: ref}
	if old != nil {
		row = *old
	}
	row.Revocation = r
	row.RevocationUndone = 0
	putModeration(tx, &row)
}

// recordOnChannels adds to the history of each channel that has the version. For a revocation, it also chooses the fallback.
func recordOnChannels(e *apply.Entry, by author, ref gallery.VersionRef, action gallery.ChannelAction) {
	for _, old := range e.Channels(ref.ImageRef) {
		regions := e.ChannelRegions(old, ref.Version)
		if len(regions) == 0 {
			continue
		}
		if len(regions) == len(e.Regions()) {
			regions = nil
		}
		row := *old
		if action == gallery.ChannelActionRevoke && e.Knows(feature.RolloutEvidence) {
			// The order is stored, so that neither a later rollout nor the deletion of the revoked version moves the channel.
			changeStacks(&row, nil, func(stack channelStack) channelStack { return e.FallbackOrder(stack, ref) })
		}
		recordChannelMove(e, by, &row, action, ref.Version, regions)
		putChannel(e, &row)
	}
}

// PassRevocationToDisks runs when a version is deleted, before its revocation is removed. A disk that an export keeps
// alive records whether its last version was revoked; see state.View.ExportWithheld.
func PassRevocationToDisks(tx *state.Tx, row *gallery.ImageVersion) {
	if !apply.Knows(tx.View, feature.RevokedDisks) {
		return
	}
	revocation := tx.Revocation(row.Ref)
	for _, d := range row.Disks {
		if old := tx.Disk(d.Disk); old != nil && (revocation != nil || old.Revocation != nil) {
			disk := *old
			disk.Revocation = revocation
			state.Put(tx, &disk)
		}
	}
}

// moderationOf returns a copy of a version's row, or a new one.
func moderationOf(view *state.View, ref gallery.VersionRef, publicID string) *gallery.Moderation {
	row := &gallery.Moderation{Version: ref, PublicID: publicID}
	if old := view.Moderation(ref); old != nil {
		row.Reports = slices.Clone(old.Reports)
		row.Quarantine = old.Quarantine
		row.Revocation = old.Revocation
		row.RevocationUndone = old.RevocationUndone
	}
	return row
}

// putModeration stores a row, or deletes it if it has become empty.
func putModeration(tx *state.Tx, row *gallery.Moderation) {
	if row.Reported() || row.Revocation != nil || row.RevocationUndone != 0 {
		state.Put(tx, row)
	} else {
		state.Delete(tx, row)
	}
}

// reportFile names only the public id in its errors, because they go to a consumer.
func reportFile(e *apply.Entry, c *command.ReportFile) (*apply.None, error) {
	if e.Version(c.Version) == nil {
		return nil, apply.NotFound("image version", c.PublicID)
	}
	own := func(v gallery.Violation) bool { return v.By == e.Principal }
	open := 0
	for _, m := range e.Moderations() {
		if m.Quarantine == nil && m.Version.Fold() != c.Version.Fold() && slices.ContainsFunc(m.Reports, own) {
			open++
		}
	}
	row := moderationOf(e.View, c.Version, c.PublicID)
	row.Reports = slices.DeleteFunc(row.Reports, own)
	if open >= gallery.MaxReportsPerPrincipal || len(row.Reports) >= gallery.MaxReportsPerVersion {
		return nil, apply.Fail(gallery.ErrQuota, c.PublicID,
			"at most %d reports per version and %d per principal can be open; wait for an operator to review them",
			gallery.MaxReportsPerVersion, gallery.MaxReportsPerPrincipal)
	}
	report := c.Violation
	report.By, report.Time = e.Principal, e.Now()
	row.Reports = append(row.Reports, report)
	state.Put(e.Tx, row)
	return nil, nil
}

func reportDecide(e *apply.Entry, c *command.ReportDecide) (*apply.None, error) {
	if c.Quarantine == nil {
		putModeration(e.Tx, &gallery.Moderation{
			Version:          c.Version,
			Revocation:       e.Revocation(c.Version),
			RevocationUndone: e.RevocationUndone(c.Version),
		})
		return nil, nil
	}
	row := moderationOf(e.View, c.Version, c.PublicID)
	reason := *c.Quarantine
	reason.By, reason.Time = e.Principal, e.Now()
	row.Quarantine = &reason
	state.Put(e.Tx, row)
	return nil, nil
}
