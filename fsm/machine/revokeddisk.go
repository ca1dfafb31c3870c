package machine

import (
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// passRevocationToDisks runs when a version is deleted, while its revocation still exists. A disk that an export keeps
// alive remembers whether its last version was revoked; see state.View.ExportWithheld.
func (e *entry) passRevocationToDisks(row *gallery.ImageVersion) {
	if !e.knows(feature.RevokedDisks) {
		return
	}
	revocation := e.Revocation(row.Ref)
	for _, d := range row.Disks {
		if old := e.Disk(d.Disk); old != nil && (revocation != nil || old.Revocation != nil) {
			disk := *old
			disk.Revocation = revocation
			state.Put(e.Tx, &disk)
		}
	}
}
