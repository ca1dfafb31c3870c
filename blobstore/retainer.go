package blobstore

import "context"

// Retainer is a store in which deleted objects may still take space.
type Retainer interface {
	// KeepsDeleted reports whether they are known to do so. A setting that the store does not reveal counts as not set.
	KeepsDeleted(ctx context.Context) (bool, error)
}
