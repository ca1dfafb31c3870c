package stores

import (
	"context"

	"loggia/blobstore"
	"loggia/gallery"
)

// KeepsDeleted asks a store whether deleted objects still take space in it.
func (c *RepositoryCache) KeepsDeleted(ctx context.Context, id gallery.StoreID) (bool, error) {
	s, monitored := c.monitored(id)
	if !monitored {
		return false, nil
	}
	retainer, ok := s.writes.Store.(blobstore.Retainer)
	if !ok {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	return retainer.KeepsDeleted(ctx)
}
