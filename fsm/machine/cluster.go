package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func clusterInit(e *entry, c *command.ClusterInit) (*gallery.Cluster, error) {
	if e.Cluster() != nil {
		return nil, fail(gallery.ErrConflict, string(c.Cluster.ID), "the cluster is already bootstrapped")
	}
	row := c.Cluster
	row.Created = e.Now()
	row.Version = max(row.Version, 1)
	row.Bootstrapped, row.CollectionOff, row.Recovered, row.ExpiryHold = zeroTime, false, zeroTime, nil
	state.Put(e.Tx, &row)
	if row.Version >= feature.Tenancy {
		createTenancyRows(e, &row)
	}
	return &row, nil
}

func clusterSetVersion(e *entry, c *command.ClusterSetVersion) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		if c.Version < row.Version {
			return invalid("", "version", "it is %d and cannot be lowered", row.Version)
		}
		if row.Version < feature.Tenancy && c.Version >= feature.Tenancy {
			createTenancyRows(e, row)
		}
		if row.Version < feature.ReindexOnRecovery && c.Version >= feature.ReindexOnRecovery && row.Generation > 1 { // it was recovered by a release that did not reindex
			reindexAfterRecovery(e.Tx, row)
		}
		if c.Version >= feature.ExpiryHold {
			row.ExpiryHold = e.ExpiryHold() // older cluster versions derive the hold instead of storing it
		}
		if row.Version < feature.Adoption && c.Version >= feature.Adoption && !row.Recovered.IsZero() {
			reindexUnknownRepositories(e.Tx, e.Stores("")...)
		}
		row.Version = c.Version
		return nil
	})
}

func clusterSetGeneration(e *entry, c *command.ClusterSetGeneration) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		if c.Generation <= row.Generation {
			return invalid("", "generation", "it is %d and only grows", row.Generation)
		}
		row.Generation = c.Generation
		row.CollectionOff = row.CollectionOff || e.knows(feature.GarbageCollection)
		if e.knows(feature.ReindexOnRecovery) {
			reindexAfterRecovery(e.Tx, row)
		}
		if e.knows(feature.Adoption) {
			reindexUnknownRepositories(e.Tx, e.Stores("")...)
		}
		if e.knows(feature.ExpiryHold) {
			row.ExpiryHold = &gallery.ExpiryHold{Reason: gallery.HoldRecovery, Since: e.Now()}
		}
		return nil
	})
}

// reindexAfterRecovery records the time of a recovery and marks all repositories for reindexing. The cluster resumed
// from an older state, so its indexes may no longer match the stores.
func reindexAfterRecovery(tx *state.Tx, c *gallery.Cluster) {
	c.Recovered = tx.Now()
	for _, s := range tx.Stores("") {
		for _, r := range tx.RepositoriesOfStore(s.ID) {
			row := *r
			row.Unsure, row.Epoch = true, tx.Index() // the new epoch makes running writers reload the index (D5)
			state.Put(tx, &row)
		}
	}
}

func clusterSetCollection(e *entry, c *command.ClusterSetCollection) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		row.CollectionOff = c.Off
		return nil
	})
}

func changeCluster(tx *state.Tx, change func(*gallery.Cluster) error) error {
	old := tx.Cluster()
	if old == nil {
		return notFound("cluster", "")
	}
	row := *old
	if err := change(&row); err != nil {
		return err
	}
	state.Put(tx, &row)
	return nil
}

func clusterSetKeys(e *entry, c *command.ClusterSetKeys) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		keys := c.Keys
		if keys.Serial != row.CurrentKeys().Serial+1 {
			return fail(gallery.ErrConflict, "", "another rotation step ran at the same time; check the status and retry")
		}
		row.Keys, row.CACert, row.CAKey = &keys, keys.CA.Active.Cert, keys.CA.Active.Key
		return nil
	})
}

func downloadHold(e *entry, c *command.DownloadHold) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		row.DownloadsHeld = c.Held
		return nil
	})
}
