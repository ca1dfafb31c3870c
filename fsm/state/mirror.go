package state

import "loggia/gallery"

var mirrors = &table[gallery.Mirror]{name: "mirror", key: func(m *gallery.Mirror) []byte { return imageKey(m.Image) }}

// Mirror returns the mirror of an image, or nil.
func (v *View) Mirror(ref gallery.ImageRef) *gallery.Mirror { return find(v, mirrors, imageKey(ref)) }

// Mirrors returns the mirrors of a subscription, or all of them for "", ordered by gallery and image.
func (v *View) Mirrors(sub gallery.SubscriptionID) []*gallery.Mirror {
	if sub == "" {
		return list(v, mirrors, "id", nil)
	}
	return list(v, mirrors, "id", key(sub))
}
