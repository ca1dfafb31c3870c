package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// moderationOf returns a copy of a version's row, or a new one.
func moderationOf(view *state.View, ref gallery.VersionRef, publicID string) *gallery.Moderation {
	row := &gallery.Moderation{Version: ref, PublicID: publicID}
	if old := view.Moderation(ref); old != nil {
		row.Reports, row.Quarantine, row.Revocation = slices.Clone(old.Reports), old.Quarantine, old.Revocation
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
func reportFile(e *entry, c *command.ReportFile) (*none, error) {
	if e.Version(c.Version) == nil {
		return nil, notFound("image version", c.PublicID)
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
		return nil, fail(gallery.ErrQuota, c.PublicID,
			"at most %d reports per version and %d per principal can be open; wait for an operator to review them",
			gallery.MaxReportsPerVersion, gallery.MaxReportsPerPrincipal)
	}
	report := c.Violation
	report.By, report.Time = e.Principal, e.Now()
	row.Reports = append(row.Reports, report)
	state.Put(e.Tx, row)
	return nil, nil
}

func reportDecide(e *entry, c *command.ReportDecide) (*none, error) {
	if c.Quarantine == nil {
		putModeration(e.Tx, &gallery.Moderation{Version: c.Version, Revocation: e.Revocation(c.Version),
			RevocationUndone: state.RevocationUndone(e.View, c.Version)})
		return nil, nil
	}
	row, reason := moderationOf(e.View, c.Version, c.PublicID), *c.Quarantine
	reason.By, reason.Time = e.Principal, e.Now()
	row.Quarantine = &reason
	state.Put(e.Tx, row)
	return nil, nil
}
