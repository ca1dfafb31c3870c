package stores

import (
	"context"

	"loggia/blobstore"
	"loggia/gallery"
)

// objectLocker is a store that can tell Object Lock from versioning.
type objectLocker interface {
	LocksObjects(context.Context) (bool, error)
}

// KeepsDeleted asks a store whether deleted objects still take space in it. With ignoreVersioning, only Object Lock counts.
func (c *RepositoryCache) KeepsDeleted(ctx context.Context, id gallery.StoreID, ignoreVersioning bool) (bool, error) {
	s, monitored := c.monitored(id)
	if !monitored {
		return false, nil
	}
	retainer, ok := s.bare.(blobstore.Retainer)
	if !ok {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	if locker, ok := retainer.(objectLocker); ok && ignoreVersioning {
		return locker.LocksObjects(ctx)
	}
	return retainer.KeepsDeleted(ctx)
}
