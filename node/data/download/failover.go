package download

import (
	"context"
	"errors"
	"slices"
	"time"

	"loggia/api/chunks"
	"loggia/blobstore/compose"
	"loggia/blobstore/retry"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/repository"
)

// maxStallTimeout is the stall timeout at which withLocalReplica gives up. The timeout doubles after each pass over a
// disk's replicas, so this allows 5 passes.
const maxStallTimeout = 16 * stallTimeout

// replicaSet reads a disk from all replicas that this node can reach. It holds nothing open between reads and is
// safe for concurrent use.
type replicaSet struct {
	reader  *Reader
	disk    *gallery.Disk
	hints   chunks.Hints
	version *gallery.ImageVersion // through which the disk was found, if any
}

// replicas returns the replicas from which this node can read a disk. It fails if there are none, unless other
// nodes can supply the data (see unserved).
func (r *Reader) replicas(disk *gallery.Disk, hints chunks.Hints) (*replicaSet, error) {
	s := &replicaSet{reader: r, disk: disk, hints: hints}
	if _, err := s.candidates(); err != nil && s.unserved() == nil {
		return s, err
	}
	return s, nil
}

// candidates lists the replicas that this node can read, healthiest first. A replica that is being repaired is included
// as long as some region has a complete one.
func (s *replicaSet) candidates() (out []candidate, err error) {
	o := &s.reader.o
	v := o.State.View()
	rows := v.ReplicasOfDisk(s.disk.ID)
	repairable := slices.ContainsFunc(rows, (*gallery.Replica).Whole)

	for _, row := range rows {
		if row.Key.Region != o.Region || !row.Whole() && !(repairable && row.Remains()) {
			continue
		}
		store := v.Store(row.Store)
		if store == nil || !o.Repos.Has(row.Store) {
			continue
		}

		c := candidate{
			row:       row,
			avoided:   slices.Contains(s.hints.AvoidStores, string(row.Store)),
			otherZone: s.hints.Zone != "" && s.hints.Zone != store.Zone,
		}
		switch standing := v.Standing(row); {
		case !store.Readable(): // also if it is damaged
			c.rank = 3
		case standing == state.Remains:
			c.rank = 2
		case standing == state.Damaged:
			c.rank = 1
		}
		out = append(out, c)
	}

	if len(out) == 0 {
		return nil, s.whyUnreadable(v, rows)
	}
	slices.SortStableFunc(out, func(a, b candidate) int { return a.rank - b.rank })
	return out, nil
}

func onSeveralStores(candidates []candidate) bool {
	return slices.ContainsFunc(candidates, func(c candidate) bool { return c.row.Store != candidates[0].row.Store })
}

// withLocalReplica calls read with the best replica, and again with one on another store if that store fails or stalls.
// Once all have stalled it starts over with twice the timeout, because they may only be slow.
func (s *replicaSet) withLocalReplica(ctx context.Context, d demand, read func(context.Context, *replica) error) error {
	for timeout := stallTimeout; ; timeout *= 2 {
		left, err := s.candidates()
		if err != nil {
			return err
		}
		if !onSeveralStores(left) {
			timeout = 0 // the store's own timeouts and retries apply
			if d.mayLeaveRegion && s.reader.readableElsewhere(s.disk) {
				timeout, d.mustFail = maxStallTimeout, true // the retries of one bad object outlast a client's patience
			}
		}
		stalled := false
		for len(left) > 0 {
			var store gallery.StoreID
			store, err = s.attempt(ctx, left, d, timeout, read)
			if err == nil || ctx.Err() != nil || repository.Unreadable(err) || errors.As(err, new(writeError)) {
				return err
			}
			stalled = stalled || errors.Is(err, errStalled) && s.reader.o.Repos.Down(store) == nil
			left = slices.DeleteFunc(left, func(c candidate) bool { return c.row.Store == store })
			if len(left) > 0 {
				s.reader.stats.failovers.Add(1)
			}
		}
		if !stalled || timeout >= maxStallTimeout {
			return err
		}
	}
}

func (s *replicaSet) attempt(ctx context.Context, candidates []candidate, d demand, timeout time.Duration,
	read func(context.Context, *replica) error) (gallery.StoreID, error) {
	r := s.reader
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a := r.balancer.begin(candidates, d, timeout, cancel)
	ctx = retry.OnOutage(compose.WithReadObserver(ctx, a), a.noteFailure)

	a.BeginWait() // another caller may be fetching the index
	local, err := r.openReplica(ctx, s.disk, a.row)
	a.EndWait(0)
	if err == nil {
		err = read(ctx, local)
		local.release()
	}
	r.countRead(a.row, a.end(), 0)
	if err != nil && !errors.As(err, new(writeError)) && errors.Is(context.Cause(ctx), errStalled) {
		err = errStalled
	}
	return a.row.Store, err
}

// Node implements manifest.Getter. Concurrent readers of a disk share one read of each node.
func (s *replicaSet) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	for ctx.Err() == nil {
		shared := s.reader.nodeReads.DoChan(string(s.disk.ID)+string(id[:]), func() (any, error) {
			var node []byte
			err := s.withReplica(ctx, demand{}, func(ctx context.Context, local *replica) (err error) {
				node, err = local.Node(ctx, id)
				return err
			})
			if ctx.Err() != nil {
				return nil, nil // the other readers try again
			}
			return node, err
		})
		select {
		case result := <-shared:
			if node, ok := result.Val.([]byte); ok {
				return node, result.Err
			}
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}
