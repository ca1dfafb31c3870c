package state

import "loggia/gallery"

var signatures = &table[gallery.Signature]{name: "signature",
	key: func(s *gallery.Signature) []byte { return text(versionKey(s.Version), s.ID) }}

// Signatures returns the signatures of a version, which may be soft-deleted, ordered by id.
func (v *View) Signatures(ref gallery.VersionRef) []*gallery.Signature {
	return list(v, signatures, "id", versionKey(ref))
}
