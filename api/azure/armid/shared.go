package armid

import (
	"strings"

	"loggia/gallery"
)

// ParseShared reads the unique id of a shared or community gallery, image or version.
func ParseShared(text string) (ref gallery.SharedRef, ok bool) {
	id, err := ParseID(text)
	if err != nil || id.IsRoot() {
		return ref, false
	}
	var parts [7]string
	copy(parts[:], strings.Split(id.String(), "/"))
	ref = gallery.SharedRef{Gallery: gallery.SharedName{Kind: gallery.SharedDirect, Name: parts[2]}, Image: parts[4], Version: parts[6]}
	if parts[1] == communityGalleries {
		ref.Gallery.Kind = gallery.SharedCommunity
	}
	return ref, ref.ID() == id.String()
}
