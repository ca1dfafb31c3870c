package s3

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"loggia/blobstore"
)

const (
	recountInterval     = 5 * time.Minute // picks up the writes and deletes of other nodes
	idleRecountInterval = 24 * time.Hour  // picks up what other software does to an idle store
	countSlice          = 3 * time.Second // of listing per call, so that a large bucket does not time out a health check
)

// usage estimates the bytes in a store: the sum of the last listing plus the writes since that listing began.
type usage struct {
	written atomic.Int64 // by this process, in total
	deleted atomic.Bool  // since the latest listing began
	changed func() bool  // Options.Changed

	mu        sync.Mutex
	offset    int64 // offset + written is the estimate
	countedAt time.Time
	outdated  bool          // changed was true since the latest listing began
	listing   *usageListing // nil unless one is in progress
}

type usageListing struct {
	after         string
	bytes         int64
	writtenBefore int64
}

var errSliceOver = errors.New("time slice is over")

// bytes returns the estimate. If a listing is due, it first advances it by one time slice.
func (u *usage) bytes(ctx context.Context, s blobstore.Store, now func() time.Time) (int64, error) {
	u.mu.Lock()
	defer u.mu.Unlock()

	u.outdated = u.changed == nil || u.changed() || u.outdated
	interval := idleRecountInterval
	if u.outdated {
		interval = recountInterval
	}
	if u.listing == nil && (u.deleted.Swap(false) || now().Sub(u.countedAt) >= interval) {
		u.outdated = false
		u.listing = &usageListing{writtenBefore: u.written.Load()}
	}

	if l := u.listing; l != nil {
		deadline := now().Add(countSlice)
		err := s.List(ctx, "", l.after, func(object blobstore.Info) error {
			l.after = object.Key
			l.bytes = l.bytes + object.Size
			if now().After(deadline) {
				return errSliceOver
			}
			return nil
		})
		switch {
		case err == nil:
			u.offset = l.bytes - l.writtenBefore
			u.countedAt = now()
			u.listing = nil
		case errors.Is(err, errSliceOver):
			u.offset = max(u.offset, l.bytes-l.writtenBefore)
		default:
			return 0, err
		}
	}

	return u.offset + u.written.Load(), nil
}
