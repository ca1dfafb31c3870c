// Package cluster applies the commands of the cluster row, regions, nodes, the expiry hold and the activity log.
package cluster

import (
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/hosts"
	"loggia/fsm/machine/internal/releases"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/machine/internal/tenancy"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(diagnosticPut),
	apply.Handle(diagnosticDelete),
	apply.Handle(diagnosticProgress),
	apply.Handle(activityReport),
	apply.Handle(expireActivity),

	apply.Handle(expiryHold),
	apply.Handle(expiryResume),

	apply.Handle(clusterInit),
	apply.Handle(clusterSetVersion),
	apply.Handle(clusterSetGeneration),
	apply.Handle(clusterSetCollection),
	apply.Handle(clusterSetKeys),
	apply.Handle(secretsReplace),
	apply.Handle(downloadHold),
	apply.Handle(evidenceDismiss),

	apply.Handle(nodeJoin),
	apply.Handle(nodeUpdate),
	apply.Handle(nodeReport),
	apply.Handle(nodeRemove),
	apply.Handle(nodeReportHealth),

	apply.Handle(regionPut),
	apply.Handle(regionRemove),
	apply.Handle(regionReadBack),
	apply.Handle(repositoryFound),
}

func clusterInit(e *apply.Entry, c *command.ClusterInit) (*gallery.Cluster, error) {
	if e.Cluster() != nil {
		return nil, apply.Fail(gallery.ErrConflict, string(c.Cluster.ID), "the cluster is already bootstrapped")
	}
	row := c.Cluster
	row.Created = e.Now()
	row.Version = max(row.Version, 1)
	row.Bootstrapped = time.Time{}
	row.CollectionOff = false
	row.Recovered = time.Time{}
	row.ExpiryHold = nil
	row.Lineage = nil
	row.Marks = nil
	row.Dismissed = nil
	row.FormerSecrets = nil
	state.Put(e.Tx, &row)
	if row.Version >= feature.Tenancy {
		tenancy.CreateTenancyRows(e, &row)
	}
	return &row, nil
}

func clusterSetVersion(e *apply.Entry, c *command.ClusterSetVersion) (*apply.None, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		if c.Version < row.Version {
			return apply.Invalid("", "version", "it is %d and cannot be lowered", row.Version)
		}
		if row.Version < feature.Tenancy && c.Version >= feature.Tenancy {
			tenancy.CreateTenancyRows(e, row)
		}
		// Older releases recovered a cluster without reindexing it.
		if row.Version < feature.ReindexOnRecovery && c.Version >= feature.ReindexOnRecovery && row.Generation > 1 {
			replicas.ReindexAfterRecovery(e.Tx, row)
		}
		if c.Version >= feature.ExpiryHold {
			row.ExpiryHold = e.ExpiryHold() // older cluster versions derive the hold instead of storing it
		}
		if row.Version < feature.Adoption && c.Version >= feature.Adoption && !row.Recovered.IsZero() {
			replicas.ReindexUnknownRepositories(e.Tx, e.Stores("")...)
		}
		if row.Version < feature.KeptCopies && c.Version >= feature.KeptCopies {
			replicas.KeepRemovedCopies(e.Tx)
		}
		if row.Version < feature.LeaseHistory && c.Version >= feature.LeaseHistory {
			row.LeasesSince = e.Index()
		}
		if row.Version < feature.SkippedFailures && c.Version >= feature.SkippedFailures {
			releases.SkipEarlierFailures(e.Tx)
		}
		if row.Version < feature.HostSwitches && c.Version >= feature.HostSwitches {
			hosts.LogCurrentVersions(e.Tx)
		}
		row.Version = c.Version
		return nil
	})
}

func clusterSetGeneration(e *apply.Entry, c *command.ClusterSetGeneration) (*apply.None, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		if c.Generation <= row.Generation {
			return apply.Invalid("", "generation", "it is %d and only grows", row.Generation)
		}
		if c.From != 0 {
			newest := row.Lineage[max(0, len(row.Lineage)+1-gallery.MaxLineage):]
			row.Lineage = append(slices.Clone(newest), gallery.Ancestor{Generation: row.Generation, Index: c.From})
		}
		row.Dismissed = nil
		row.Generation = c.Generation
		if e.Knows(feature.LeaseHistory) {
			row.LeasesSince = e.Index()
		}
		releases.PauseRollouts(e.Tx)
		row.CollectionOff = row.CollectionOff || e.Knows(feature.GarbageCollection)
		if e.Knows(feature.ReindexOnRecovery) {
			replicas.ReindexAfterRecovery(e.Tx, row)
		}
		if e.Knows(feature.Adoption) {
			replicas.ReindexUnknownRepositories(e.Tx, e.Stores("")...)
		}
		if e.Knows(feature.ExpiryHold) {
			row.ExpiryHold = &gallery.ExpiryHold{Reason: gallery.HoldRecovery, Since: e.Now()}
		}
		return nil
	})
}

// MarkTerm adds a history mark if the entry, which has the given term and timestamp, is the first command of its term.
func MarkTerm(tx *state.Tx, term uint64, began time.Time) {
	if !apply.Knows(tx.View, feature.HistoryMarks) {
		return
	}
	before := tx.View.Meta()
	if before.Term == term && len(tx.Cluster().Marks) > 0 {
		return
	}
	row := *tx.Cluster()
	newest := row.Marks[max(0, len(row.Marks)+1-gallery.MaxHistoryMarks):]
	row.Marks = append(slices.Clone(newest), gallery.HistoryMark{Index: before.Index, Time: before.Time, Began: began})
	state.Put(tx, &row)
}

func evidenceDismiss(e *apply.Entry, c *command.EvidenceDismiss) (*apply.None, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		stores := slices.Concat(row.Dismissed, c.Stores)
		stores = slices.DeleteFunc(stores, func(id gallery.StoreID) bool { return e.Store(id) == nil })
		slices.Sort(stores)
		row.Dismissed = slices.Compact(stores)
		return nil
	})
}

func clusterSetCollection(e *apply.Entry, c *command.ClusterSetCollection) (*apply.None, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		row.CollectionOff = c.Off
		return nil
	})
}

func changeCluster(tx *state.Tx, change func(*gallery.Cluster) error) error {
	old := tx.Cluster()
	if old == nil {
		return apply.NotFound("cluster", "")
	}
	row := *old
	if err := change(&row); err != nil {
		return err
	}
	state.Put(tx, &row)
	return nil
}

func clusterSetKeys(e *apply.Entry, c *command.ClusterSetKeys) (*apply.None, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		keys := c.Keys
		if keys.Serial != row.CurrentKeys().Serial+1 {
			return apply.Fail(gallery.ErrConflict, "", "another rotation step ran at the same time; check the status and retry")
		}
		retires := row.CurrentKeys().CA.Previous != nil && keys.CA.Previous == nil
		if retires && e.Knows(feature.NodeJoinTerms) {
			dropUnpinnedJoinTokens(e.Tx)
		}
		row.Keys = &keys
		row.CACert = keys.CA.Active.Cert
		row.CAKey = keys.CA.Active.Key
		return nil
	})
}

func downloadHold(e *apply.Entry, c *command.DownloadHold) (*apply.None, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		row.DownloadsHeld = c.Held
		return nil
	})
}
