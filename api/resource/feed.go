package resource

import "loggia/gallery"

// Feed is a feed with the progress of its digests.
type Feed struct {
	gallery.Feed
	Secret            string // empty unless the caller asked for this feed and may share its gallery
	Versions, Pending int
	Failure           string
}
