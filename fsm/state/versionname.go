package state

import "loggia/gallery"

// VersionByNumber returns the version with the number of ref, however its name is spelled, or nil.
func (v *View) VersionByNumber(ref gallery.VersionRef) *gallery.ImageVersion {
	return find(v, versions, versionKey(ref))
}
