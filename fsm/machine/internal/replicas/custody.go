package replicas

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

func replicaReadBack(e *apply.Entry, c *command.ReplicaReadBack) (*apply.None, error) {
	r := e.Replica(c.Replica)
	if r == nil || r.Store != c.Store {
		return nil, apply.NotFound("replica", c.Replica)
	}
	if c.Failed {
		for _, t := range e.AwaitingSweep(r.Key.Disk) {
			keepAgain(e.Tx, t)
		}
		return nil, nil
	}
	if !Dependable(e.View, r, state.Good) {
		return nil, apply.Fail(gallery.ErrConflict, c.Replica.String(), "it is no longer complete and healthy")
	}
	releaseCopies(e.Tx, r.Key.Disk, c.Began)
	if disk := *e.Disk(r.Key.Disk); disk.ReadBackAfter != 0 && disk.ReadBackAfter <= c.Began {
		disk.ReadBackAfter = 0
		state.Put(e.Tx, &disk)
	}
	markVerified(e.Tx, r.Key.Disk)
	return nil, nil
}

func markVerified(tx *state.Tx, id gallery.DiskID) {
	if disk := *tx.Disk(id); disk.Unverified {
		disk.Unverified = false
		state.Put(tx, &disk)
	}
}

// markVerifiedIfCopied ends the need for an upload's read-back once two stores have the disk, and can repair each other.
func markVerifiedIfCopied(tx *state.Tx, id gallery.DiskID) {
	if disk := tx.Disk(id); disk == nil || !disk.Unverified {
		return
	}
	stores := map[gallery.StoreID]bool{}
	for _, r := range tx.ReplicasOfDisk(id) {
		if r.Whole() {
			stores[r.Store] = true
		}
	}
	if len(stores) > 1 {
		markVerified(tx, id)
	}
}

// RequestReadBacks asks for a read-back of each disk that is or was complete in a region.
func RequestReadBacks(tx *state.Tx, region gallery.RegionName) {
	for _, r := range tx.ReplicasOfRegion(region) {
		if r.Whole() || r.Remains() {
			disk := *tx.Disk(r.Key.Disk)
			disk.ReadBackAfter = tx.Index()
			state.Put(tx, &disk)
		}
	}
}

// keepCopy records a repository's data of a disk as a kept copy, which garbage collection leaves in place (see
// gallery.Tombstone.Kept). It does nothing if the state already has a replica or a kept copy of the disk there.
func keepCopy(tx *state.Tx, k gallery.RepositoryKey, d *gallery.Disk, table digest.Digest) (added bool) {
	if tx.RepositoryHolds(k, d.ID) {
		return false
	}
	state.Put(tx, &gallery.Tombstone{
		Repository: k,
		Index:      tx.Index(),
		Disk:       d.ID,
		Time:       tx.Now(),
		Root:       d.Root,
		Table:      table,
		Size:       d.Size,
		Kept:       true,
	})
	return true
}

// keepForTwin passes the kept copies of a disk that is being deleted to a twin, which is another disk with the same
// content. Those copies may be the only intact data of that content. One twin is enough, because a repair of any other
// twin can read from it.
func keepForTwin(tx *state.Tx, deleted *gallery.Disk) {
	var heir *gallery.Disk
	for twin := range tx.DisksWithContent(deleted.Domain, deleted.Root) {
		if tx.Referred(twin.ID) {
			heir = twin
			break
		}
	}
	if heir == nil {
		return
	}
	for _, t := range tx.KeptCopiesOfDisk(deleted.ID) {
		if !t.Root.IsZero() {
			keepCopy(tx, t.Repository, heir, t.Table)
		}
	}
}

// releaseCopies leaves to garbage collection the copies of a disk that were kept up to a log index.
func releaseCopies(tx *state.Tx, disk gallery.DiskID, upTo uint64) {
	for _, t := range tx.KeptCopiesOfDisk(disk) {
		if t.Index > upTo {
			continue
		}
		state.Delete(tx, t)
		row := *t
		row.Kept = false
		row.Leases = nil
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
	kept := view.KeptCopiesInStore(s.ID)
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
	row := *tx.LeaseHistory(k)
	if len(row.Leases) >= gallery.MaxLeaseHistory {
		row.Since = row.Leases[0].Epoch
		row.Leases = row.Leases[1:]
	}
	row.Leases = slices.Concat(row.Leases, []gallery.GrantedLease{{Epoch: tx.Index(), Collection: collection}})
	state.Put(tx, &row)
}
