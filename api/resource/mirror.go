package resource

import "loggia/gallery"

// Mirror is a mirror with the reason why it is failing, if it is.
type Mirror struct {
	gallery.Mirror
	Problem string
}
