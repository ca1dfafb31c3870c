package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// reindexUnknownRepositories marks for reindexing every repository that has no row but could hold one of its region's
// replicas. A recovered state is missing any replica moves that happened after its backup.
func reindexUnknownRepositories(tx *state.Tx, stores ...*gallery.Store) {
	seen := map[gallery.RepositoryKey]bool{}
	for _, s := range stores {
		for _, r := range tx.RepositoriesOfStore(s.ID) {
			seen[r.Key] = true
		}
		for _, r := range tx.ReplicasOfRegion(s.Region) {
			key := r.Repository()
			if key.Store = s.ID; !seen[key] {
				seen[key] = true
				state.Put(tx, &gallery.Repository{Key: key, Epoch: tx.Index(), Unsure: true})
			}
		}
	}
}

func replicaAdopt(e *entry, c *command.ReplicaAdopt) (*none, error) {
	old, name := e.Replica(c.Replica), c.Replica.String()
	if old == nil {
		return nil, notFound("replica", c.Replica)
	}
	if !e.Stranded(old) {
		return nil, fail(gallery.ErrConflict, name, "it is readable or being replicated")
	}
	if bestStore(e.View, old.Key, func(s *gallery.Store) bool { return s.ID == c.Store && s.Readable() }) == nil {
		return nil, fail(gallery.ErrConflict, name, "store %s is not in service, or has the wrong class or zone", c.Store)
	}
	disk := e.Disk(old.Key.Disk)
	row := gallery.Replica{Key: old.Key, Domain: old.Domain, Store: c.Store, State: gallery.ReplicaCompleted,
		Wanted: old.Wanted, Priority: old.Priority, Finished: e.Now(), Table: disk.Table, Stored: disk.Stored}
	if old.State == gallery.ReplicaRetiring {
		row.State = old.State
	}
	if e.Repository(row.Repository()).Unsure {
		return nil, fail(gallery.ErrStaleRepository, name, "the store has not been reindexed yet")
	}
	// This also makes a garbage collection in its mark phase include the adopted replica.
	if err := changeSegments(e.Tx, row.Repository(), c.RepositoryEpoch, nil, nil); err != nil {
		return nil, withResource(err, name)
	}
	if old.Store != row.Store {
		removeReplica(e.Tx, old)
	}
	state.Put(e.Tx, &row)
	settleDisk(e.Tx, row.Key.Disk)
	return nil, nil
}
