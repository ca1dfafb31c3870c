package state

import "loggia/gallery"

// RevocationUndone returns the index at which a version's revocation was last undone, or 0.
func RevocationUndone(v *View, ref gallery.VersionRef) uint64 {
	if m := v.Moderation(ref); m != nil {
		return m.RevocationUndone
	}
	return 0
}
