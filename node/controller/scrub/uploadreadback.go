package scrub

import (
	"context"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/controller/schedule"
)

// RunUploadReadBacks reads back the new disks that reuse stored data and have no second store, until ctx ends. A publisher
// waits for each, so they have no rate limit and do not wait for each other, for a scrub or for other read-backs.
func (c *Checker) RunUploadReadBacks(ctx context.Context) error {
	return schedule.Workers[placedReplica, *gallery.Replica]{
		State: c.o.State,
		List: func(v *state.View) []*gallery.Replica {
			foreign := func(r *gallery.Replica) bool { return r.Key.Region != c.o.Region }
			return slices.DeleteFunc(v.UnverifiedReplicas(), foreign)
		},
		Key:  func(r *gallery.Replica) placedReplica { return placedReplica{r.Key, r.Store} },
		Work: c.readBackUpload,
	}.Run(ctx)
}

type placedReplica struct {
	key   gallery.ReplicaKey
	store gallery.StoreID
}

// readBackUpload repeats the read-back of a replica until ctx ends, which it does once the result is committed.
func (c *Checker) readBackUpload(ctx context.Context, r *gallery.Replica) {
	b := &readBacks{Checker: c}
	defer b.forget()
	since := c.o.State.View().Index()
	for ctx.Err() == nil {
		v := c.o.State.View()
		disk, store := v.Disk(r.Key.Disk), v.Store(r.Store)
		if disk != nil && store != nil && c.isReader(store) {
			if err := b.readBack(ctx, r, disk, since); err != nil && ctx.Err() == nil {
				c.o.Log.Warn("could not read a new replica back; retrying", "replica", r.Key, "error", err)
			}
		}
		_ = backoff.Sleep(ctx, readBackRetry)
	}
}
