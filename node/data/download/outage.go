package download

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/node/data/stores"
)

const (
	// downTimeout is how long a read waits for a store that is known to be down. It may have returned.
	downTimeout = 2 * time.Second
	// fallbackPause is how long the node stops requesting a disk from other regions after they failed to supply it.
	// Without the pause, each unreachable region would delay every error response by fallbackStall.
	fallbackPause = 10 * time.Second
	// indexTimeout is how long a read that no other node can serve waits while this one loads or repairs an index.
	indexTimeout = 20 * time.Second
)

var (
	errNoFallback = errors.New("no other region could supply the data")
	errLost       = errors.New("no other region has one; publish the same image again")
)

// withReplica calls read with one of this node's replicas of the disk. If all of their stores are down, it calls read
// with a stand-in that fetches every chunk from other nodes, in the same way that a replica replaces corrupt data.
func (s *replicaSet) withReplica(ctx context.Context, d demand, read func(context.Context, *replica) error) error {
	candidates, err := s.candidates()
	if err != nil {
		if row := s.unserved(); row != nil {
			if remote := s.withOtherNodes(ctx, row, err, read); !errors.Is(remote, errNoFallback) {
				return remote
			}
		}
		return err
	}

	repos := s.reader.o.Repos
	row := candidates[0].row
	anyUp := slices.ContainsFunc(candidates, func(c candidate) bool { return repos.Down(c.row.Store) == nil })
	if anyUp {
		first := demand{chunks: d.chunks, direct: d.direct, mayLeaveRegion: true}
		if err = s.withLocalReplica(ctx, first, read); !isOutage(ctx, err) {
			return err
		}
	}

	if remote := s.withOtherNodes(ctx, row, err, read); !errors.Is(remote, errNoFallback) {
		return remote
	}
	loading := errors.Is(err, stores.ErrIndexLoading)
	if loading {
		waiting, stop := context.WithTimeout(ctx, indexTimeout)
		repos.AwaitIndex(waiting, row.Repository())
		stop()
	}
	mayReturn := d.waitForStore || repos.Down(row.Store) == nil
	if loading || !anyUp || mayReturn && !onSeveralStores(candidates) && errors.Is(err, errStalled) {
		if err = s.withLocalReplica(ctx, d, read); !isOutage(ctx, err) {
			return err
		}
	}
	if errors.Is(err, stores.ErrIndexLoading) {
		return err
	}

	what := "the store failed"
	if stores.IsIndexError(err) {
		what = "the node cannot keep the store's index on its disk"
	} else if down, known := errors.AsType[*gallery.Error](repos.Down(row.Store)); known {
		what = down.Message
	} else if store := s.reader.o.State.View().Store(row.Store); store != nil {
		what = "store " + store.Path() + " failed"
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable, Message: what + ", and " + errNoFallback.Error(), Err: failure.Brief(err)}
}

func isOutage(ctx context.Context, err error) bool {
	return ctx.Err() == nil &&
		(errors.Is(err, errStalled) || errors.Is(err, blobstore.ErrUnavailable) || errors.Is(err, blobstore.ErrForbidden))
}

func (s *replicaSet) withOtherNodes(ctx context.Context, row *gallery.Replica, cause error,
	read func(context.Context, *replica) error) error {
	failed := &s.reader.failedFallbacks
	if _, recently := failed.Load(s.disk.ID); recently {
		return errNoFallback
	}
	err := read(ctx, &replica{reader: s.reader, disk: s.disk, row: row, storeDown: true, indexFault: stores.IsIndexError(cause)})
	if errors.Is(err, errNoFallback) {
		failed.Store(s.disk.ID, true)
		time.AfterFunc(fallbackPause, func() { failed.Delete(s.disk.ID) })
	}
	return err
}

// whyUnreadable returns the error for a disk of which this node can open no replica. It is ErrNotFound only if the
// region has no record of ever having had the disk, because clients do not retry that error.
func (s *replicaSet) whyUnreadable(v *state.View, rows []*gallery.Replica) error {
	region := s.reader.o.Region
	err := s.reader.noReplica(s.disk)
	if !slices.ContainsFunc(rows, (*gallery.Replica).Whole) {
		err = &gallery.Error{Kind: gallery.ErrNotFound, Message: "region " + string(region) + " has no complete replica", Err: errLost}
	}
	for _, row := range rows {
		switch {
		case row.Key.Region != region || !state.WasComplete(row):
		case row.Whole():
			_, fault := v.ReplicaFault(row)
			return &gallery.Error{Kind: gallery.ErrUnavailable,
				Message: cmp.Or(fault, "the store with the replica in "+string(region)+" is not open on this node")}
		case slices.ContainsFunc(rows, (*gallery.Replica).Whole):
			err = &gallery.Error{Kind: gallery.ErrUnavailable,
				Message: "the replica in " + string(region) + " was lost and is not restored yet; use a region whose state is Completed"}
		default:
			err = errNoIntactReplica(region)
		}
	}
	return err
}

func errNoIntactReplica(region gallery.RegionName) error {
	return &gallery.Error{
		Kind: gallery.ErrVerification,
		Message: "the disk is damaged in " + string(region) +
			", and no region has an intact replica; publish the same image again to repair it",
	}
}

// checkIntact fails if a disk has only one replica and that replica is known to be damaged. A file download would
// otherwise break off at the damage, long after its status has reported success. Several damaged replicas pass the
// check, because together they may have all the data.
func (s *replicaSet) checkIntact() error {
	copies := slices.DeleteFunc(s.reader.o.State.View().ReplicasOfDisk(s.disk.ID), func(row *gallery.Replica) bool {
		return !state.WasComplete(row)
	})
	if len(copies) == 1 && copies[0].Damaged() {
		return errNoIntactReplica(copies[0].Key.Region)
	}
	return nil
}

// asOutage converts errors about damaged or lost data to ErrUnavailable. Clients that download files understand no
// status for damage, and both conditions end with a repair.
func asOutage(err error) error {
	if gallery.KindOf(err) != gallery.ErrVerification && !errors.Is(err, errLost) {
		return err
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable, Message: failure.Detailed(err)}
}

// unserved returns a replica of this region that only other nodes can supply: it is in a store that this node lacks, or
// no node could open its store and another region has the disk.
func (s *replicaSet) unserved() (local *gallery.Replica) {
	o := &s.reader.o
	v := o.State.View()
	rows := slices.DeleteFunc(v.ReplicasOfDisk(s.disk.ID), func(row *gallery.Replica) bool {
		return row.Key.Region != o.Region || !row.Whole()
	})
	for _, row := range rows {
		store := v.Store(row.Store)
		onOtherNodes := store != nil && len(store.Nodes) > 0 && !slices.Contains(store.Nodes, o.Self)
		if onOtherNodes && v.Readable(row) && !v.Node(o.Self).IsWitness() {
			return row
		}
	}
	if len(rows) == 0 || slices.ContainsFunc(rows, v.Readable) || !s.reader.readableElsewhere(s.disk) {
		return nil
	}
	return rows[len(rows)-1]
}

// readableElsewhere reports whether another region has a healthy replica.
func (r *Reader) readableElsewhere(disk *gallery.Disk) bool {
	v := r.o.State.View()
	return slices.ContainsFunc(v.ReplicasOfDisk(disk.ID), func(row *gallery.Replica) bool {
		return row.Key.Region != r.o.Region && v.Standing(row).In(state.Reachable)
	})
}
