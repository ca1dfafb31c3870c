package state

import "loggia/gallery"

var downloads = &table[gallery.Downloads]{name: "downloads",
	key: func(d *gallery.Downloads) []byte { return versionKey(d.Version) }}

// Downloads returns the recorded use of a version, which is empty if it was never downloaded.
func (v *View) Downloads(ref gallery.VersionRef) gallery.Downloads {
	if row := find(v, downloads, versionKey(ref)); row != nil {
		return *row
	}
	return gallery.Downloads{}
}
