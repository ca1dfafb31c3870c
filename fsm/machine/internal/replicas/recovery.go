package replicas

import (
	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// ReindexUnknownRepositories marks for reindexing every repository that has no row but could hold one of its region's
// replicas. A recovered state is missing any replica moves that happened after its backup.
func ReindexUnknownRepositories(tx *state.Tx, stores ...*gallery.Store) {
	seen := map[gallery.RepositoryKey]bool{}
	for _, s := range stores {
		for _, r := range tx.RepositoriesOfStore(s.ID) {
			seen[r.Key] = true
		}
		for _, r := range tx.ReplicasOfRegion(s.Region) {
			key := r.Repository()
			key.Store = s.ID
			if !seen[key] {
				seen[key] = true
				state.Put(tx, &gallery.Repository{Key: key, Epoch: tx.Index(), Unsure: true})
			}
		}
	}
}

// KeepFoundCopies applies a RepositoryFound, and reports whether it has added a kept copy.
func KeepFoundCopies(tx *state.Tx, c *command.RepositoryFound) (added bool, _ error) {
	if _, err := claimedRepository(tx.View, c.Repository, c.Claim); err != nil {
		return false, err
	}
	for _, id := range c.Disks {
		if d := tx.Disk(id); d != nil && d.Domain == c.Repository.Domain {
			added = keepCopy(tx, c.Repository, d, d.Table) || added
		}
	}
	return added, nil
}

func replicaAdopt(e *apply.Entry, c *command.ReplicaAdopt) (*apply.None, error) {
	old := e.Replica(c.Replica)
	name := c.Replica.String()
	if old == nil {
		return nil, apply.NotFound("replica", c.Replica)
	}
	if !e.Stranded(old) {
		return nil, apply.Fail(gallery.ErrConflict, name, "it is readable or being replicated")
	}
	if bestStore(e.View, old.Key, func(s *gallery.Store) bool { return s.ID == c.Store && s.Readable() }) == nil {
		return nil, apply.Fail(gallery.ErrConflict, name, "store %s is not in service, or has the wrong class or zone", c.Store)
	}

	disk := e.Disk(old.Key.Disk)
	row := gallery.Replica{
		Key:      old.Key,
		Domain:   old.Domain,
		Store:    c.Store,
		State:    gallery.ReplicaCompleted,
		Wanted:   old.Wanted,
		Priority: old.Priority,
		Finished: e.Now(),
		Table:    disk.Table,
		Stored:   disk.Stored,
	}
	if old.State == gallery.ReplicaRetiring {
		row.State = old.State
	}

	if e.Repository(row.Repository()).Unsure {
		return nil, apply.Fail(gallery.ErrStaleRepository, name, "the store has not been reindexed yet")
	}
	// This also makes a garbage collection in its mark phase include the adopted replica.
	if err := ChangeSegments(e.Tx, row.Repository(), c.RepositoryEpoch, nil, nil); err != nil {
		return nil, apply.WithResource(err, name)
	}

	if old.Store != row.Store {
		removeReplica(e.Tx, old)
	}
	state.Put(e.Tx, &row)
	reconcileDisk(e.Tx, row.Key.Disk)
	return nil, nil
}

// ReindexAfterRecovery records the time of a recovery and marks all repositories for reindexing. The cluster resumed
// from an older state, so its indexes may no longer match the stores.
func ReindexAfterRecovery(tx *state.Tx, c *gallery.Cluster) {
	c.Recovered = tx.Now()
	for _, s := range tx.Stores("") {
		for _, r := range tx.RepositoriesOfStore(s.ID) {
			row := *r
			row.Unsure, row.Epoch = true, tx.Index() // the new epoch makes running writers reload the index (D5)
			state.Put(tx, &row)
		}
	}
}

func repositoryDoubt(e *apply.Entry, c *command.RepositoryDoubt) (*apply.None, error) {
	if e.Store(c.Repository.Store) == nil {
		return nil, apply.NotFound("store", c.Repository.Store)
	}
	if c.Packs != nil && len(*c.Packs) > 0 {
		queueRepair(e.Tx, c.Repository, *c.Packs)
		return nil, nil
	}
	row := *e.Repository(c.Repository)
	row.Unsure, row.Epoch = true, e.Index()
	state.Put(e.Tx, &row)
	return nil, nil
}
