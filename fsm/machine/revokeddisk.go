package machine

import (
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// passRevocationToDisks runs when a version is deleted, before its revocation is removed. A disk that an export keeps
// alive records whether its last version was revoked; see state.View.ExportWithheld.
func passRevocationToDisks(tx *state.Tx, row *gallery.ImageVersion) {
	if !knows(tx.View, feature.RevokedDisks) {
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
