package replicas

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func replicaReadBack(e *apply.Entry, c *command.ReplicaReadBack) (*apply.None, error) {
	r := e.Replica(c.Replica)
	if r == nil || r.Store != c.Store {
		return nil, apply.NotFound("replica", c.Replica)
	}
	if r.State != gallery.ReplicaCompleted || !ReplicaHealthy(e.View, r) {
		return nil, apply.Fail(gallery.ErrConflict, c.Replica.String(), "it is no longer complete and healthy")
	}
	releaseCopies(e.Tx, r.Key.Disk, c.Began)
	return nil, nil
}

// releaseCopies leaves to garbage collection the copies of a disk that were kept up to a log index.
func releaseCopies(tx *state.Tx, disk gallery.DiskID, upTo uint64) {
	for _, t := range state.Custody(tx.View).KeptOfDisk(disk) {
		if t.Index > upTo {
			continue
		}
		state.Delete(tx, t)
		row := *t
		row.Kept, row.Leases = false, nil
		if !row.Root.IsZero() { // a collection that is under way still keeps the data, and so must not remove the tombstone
			row.Index, row.Time = tx.Index(), tx.Now()
		}
		state.Put(tx, &row)
	}
}

// KeepRemovedCopies runs when the cluster version reaches feature.KeptCopies. It keeps the data of replicas that were
// removed without a read-back and have not been deleted yet.
func KeepRemovedCopies(tx *state.Tx) {
	for _, s := range tx.Stores("") {
		for _, t := range tx.TombstonesOfStore(s.ID) {
			if !t.Root.IsZero() && tx.Disk(t.Disk) != nil {
				row := *t
				row.Kept = true
				state.Put(tx, &row)
			}
		}
	}
}

// CheckNothingKept returns ErrInUse if a store has copies that wait for a read-back.
func CheckNothingKept(view *state.View, s *gallery.Store) error {
	kept := state.Custody(view).KeptInStore(s.ID)
	if len(kept) == 0 {
		return nil
	}
	return apply.Fail(gallery.ErrInUse, s.Path(), "it keeps the data of %s until a remaining replica has been read back; "+
		"`loggia status` shows the progress",
		apply.DescribeList(kept, "disk", func(t *gallery.Tombstone) string { return string(t.Disk) }))
}

// RecordLease adds the lease that this entry grants to a repository's history.
func RecordLease(tx *state.Tx, k gallery.RepositoryKey, collection bool) {
	if !apply.Knows(tx.View, feature.LeaseHistory) {
		return
	}
	row := *state.Custody(tx.View).Leases(k)
	if len(row.Leases) >= gallery.MaxLeaseHistory {
		row.Since, row.Leases = row.Leases[0].Epoch, row.Leases[1:]
	}
	row.Leases = slices.Concat(row.Leases, []gallery.GrantedLease{{Epoch: tx.Index(), Collection: collection}})
	state.Put(tx, &row)
}
