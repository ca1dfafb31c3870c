package download

import (
	"context"
	"slices"
)

// untilRepaired calls read, which reports whether it lacks data that no replica can supply. It then calls read again
// after each change of the index, for up to indexTimeout, as long as a repair can be expected from the same store.
func (c *replica) untilRepaired(ctx context.Context, read func(*replica) (lacks bool)) error {
	if !read(c) || c.view == nil {
		return nil
	}
	waiting, stop := context.WithTimeout(ctx, indexTimeout)
	defer stop()
	for lacks := true; lacks && c.awaitRepair(waiting); {
		next, err := c.reader.openReplica(ctx, c.disk, c.row)
		if err != nil {
			return err
		}
		c = next
		lacks = read(c)
		c.release()
	}
	return ctx.Err()
}

// awaitRepair waits until the index has changed, and reports whether it has. It waits only while the repository has packs
// that are marked for deletion, since those may be older copies of what garbage collection has rewritten, and only until
// a repair has failed to find the data.
func (c *replica) awaitRepair(ctx context.Context) bool {
	for {
		v, watch := c.reader.o.State.Watched()
		repo := v.Repository(c.row.Repository())
		switch {
		case repo == nil || repo.Condemned == nil:
			return false
		case !slices.Equal(repo.Segments, c.segments):
			return ctx.Err() == nil
		case repo.Repair != nil && !repo.Repair.Queued:
			return false
		}
		if watch.Wait(ctx) != nil {
			return false
		}
	}
}
