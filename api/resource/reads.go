package resource

import (
	"context"
	"time"

	"loggia/gallery"
)

// Reads makes the local state current enough for a read.
type Reads interface {
	// Barrier brings the state up to date as far as the consistency (strong, default or stale) requires.
	// For a stale read it returns the age of the state.
	Barrier(ctx context.Context, consistency string) (age time.Duration, stale bool, err error)
	// Fresh fails if the state is older than the gallery allows for reads.
	Fresh(context.Context, gallery.GalleryRef) error
}
