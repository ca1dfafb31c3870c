package compose

import (
	"context"

	"loggia/blobstore"
	"loggia/blobstore/retry"
)

// Direct adds only retries. It is for requests that must not queue behind transfers, such as those for a store's
// identity, and for buckets that hold no image data. The result is a blobstore.ConditionalPutter if next is one.
func Direct(next blobstore.Store, o retry.Options) blobstore.Store {
	retrying := retry.New(next, o)
	if putter, ok := next.(blobstore.ConditionalPutter); ok {
		return conditional{Store: retrying, putter: putter, retries: o}
	}
	return retrying
}

type conditional struct {
	*retry.Store
	putter  blobstore.ConditionalPutter
	retries retry.Options
}

// PutIfAbsent implements blobstore.ConditionalPutter, with retries. If an attempt succeeds but its response is lost,
// the retry finds the caller's own object. So stored can be false although this call has written the object.
func (c conditional) PutIfAbsent(ctx context.Context, key string, data []byte) (stored bool, err error) {
	err = c.retries.Do(ctx, "put", key, func() (err error) {
		stored, err = c.putter.PutIfAbsent(ctx, key, data)
		return err
	})
	return stored, err
}
