package state

import "loggia/gallery"

// VersionByNumber returns the version with the number of ref, ignoring leading zeros in its name, or nil.
func (v *View) VersionByNumber(ref gallery.VersionRef) *gallery.ImageVersion {
	return find(v, versions, versionKey(ref))
}
