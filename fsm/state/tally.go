package state

import (
	"cmp"
	"slices"

	"github.com/hashicorp/go-memdb"

	"loggia/gallery"
)

// Tallies are counters that Put and Delete derive from the rows, so that apply does not scan a table for each entry.
// Like indexes, they are in neither the hash nor a snapshot: a restore rebuilds them.

const tallyTable = "tally"

// The first part of a tally's key.
const (
	tallyVersionTargets  = "v" // by disk
	tallySnapshotTargets = "s" // by disk
	tallyVersionHomes    = "h" // by subscription
	tallyDeletedHomes    = "d" // by subscription
	tallySnapshots       = "g" // by resource group
	tallyQuota           = "q" // by quota and subscription
	tallyHosts           = "m" // by subscription
)

// tally counts the rows that name each distinct target. It is immutable once inserted.
type tally struct {
	key    []byte
	counts []targetCount
}

type targetCount struct {
	target gallery.TargetRegion
	rows   int
}

type tallyIndexer struct{ exact }

func (tallyIndexer) FromObject(obj any) (bool, []byte, error) { return true, obj.(*tally).key, nil }

func tallySchema() *memdb.TableSchema {
	return &memdb.TableSchema{
		Name: tallyTable,
		Indexes: map[string]*memdb.IndexSchema{
			"id": {Name: "id", Unique: true, Indexer: tallyIndexer{}},
		},
	}
}

// tallyRow adds a row to the tallies (delta 1) or removes it (delta -1).
func (tx *Tx) tallyRow(row any, delta int) {
	switch r := row.(type) {
	case *gallery.ImageVersion:
		tx.addToTally(key(tallyVersionHomes, r.Ref.Subscription), delta, gallery.TargetRegion{Region: r.Location})
		if len(r.Imports) > 0 {
			return
		}
		targets := r.Publishing.ReplicaSets()
		for _, d := range r.Disks {
			tx.addToTally(key(tallyVersionTargets, d.Disk), delta, targets...)
		}
	case *gallery.DeletedVersion: // counted with snapshots, because it too can outlive a region that it names
		tx.addToTally(key(tallyDeletedHomes, r.Version.Ref.Subscription), delta, gallery.TargetRegion{Region: r.Version.Location})
		for _, d := range r.Version.Disks {
			tx.addToTally(key(tallySnapshotTargets, d.Disk), delta, r.Version.Publishing.ReplicaSets()...)
		}
	case *gallery.Host:
		tx.addToTally(key(tallyHosts, r.Ref.Subscription), delta, gallery.TargetRegion{})
	case *gallery.Snapshot:
		tx.addToTally(append(key(tallySnapshots), groupKey(r.Ref.GroupRef)...), delta, gallery.TargetRegion{})
		tx.addToTally(quotaTallyKey(r.Ref.Kind.Quota(), r.Ref.Subscription), delta, gallery.TargetRegion{Region: r.Location})
		for _, d := range r.Disks() {
			tx.addToTally(key(tallySnapshotTargets, d.Disk), delta, r.Target())
		}
	}
}

func (tx *Tx) addToTally(key []byte, delta int, targets ...gallery.TargetRegion) {
	if len(targets) == 0 {
		return
	}
	counts := slices.Clone(tx.tally(key))
	for _, t := range targets {
		// Keep only the fields that decide placement, and normalize the default priority.
		t = gallery.TargetRegion{
			Region:       t.Region,
			ReplicaCount: t.ReplicaCount,
			StorageClass: t.StorageClass,
			Priority:     cmp.Or(t.Priority, gallery.PriorityNormal),
		}
		if i := slices.IndexFunc(counts, func(c targetCount) bool { return c.target == t }); i >= 0 {
			counts[i].rows += delta
		} else {
			counts = append(counts, targetCount{t, delta})
		}
	}
	row := &tally{key, slices.DeleteFunc(counts, func(c targetCount) bool { return c.rows == 0 })}
	if len(row.counts) == 0 {
		tx.fail(tx.txn.Delete(tallyTable, row))
	} else {
		tx.fail(tx.txn.Insert(tallyTable, row))
	}
}

// tally returns the counts under a key. Their order depends on the node's history and must not affect apply.
func (v *View) tally(key []byte) []targetCount {
	changed, row, err := v.txn.FirstWatch(tallyTable, "id", key)
	if err != nil {
		panic(err) // the table and its index are constants
	}
	v.watchChannel(tallyTable, changed)
	if row == nil {
		return nil
	}
	return row.(*tally).counts
}

// VersionsIn counts the versions of a subscription, of all kinds, whose home is a region.
func (v *View) VersionsIn(sub gallery.SubscriptionID, at gallery.RegionName) int {
	return v.rowsIn(key(tallyVersionHomes, sub), at)
}

// rowsIn returns the count of one region in a tally.
func (v *View) rowsIn(key []byte, at gallery.RegionName) int {
	for _, c := range v.tally(key) {
		if c.target.Region == at {
			return c.rows
		}
	}
	return 0
}

// SnapshotsIn counts the snapshots of a resource group.
func (v *View) SnapshotsIn(ref gallery.GroupRef) int {
	if counts := v.tally(append(key(tallySnapshots), groupKey(ref)...)); len(counts) > 0 {
		return counts[0].rows
	}
	return 0
}

// TargetsOfDisk returns where the versions and snapshots of a disk need it: one target per region and storage class, in
// that order, with the highest replica count and priority. Versions with pending imports do not count.
func (v *View) TargetsOfDisk(id gallery.DiskID) []gallery.TargetRegion {
	var merged []gallery.TargetRegion
	merge := func(t gallery.TargetRegion) {
		i, found := slices.BinarySearchFunc(merged, t, func(a, b gallery.TargetRegion) int {
			return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.StorageClass, b.StorageClass))
		})
		if !found {
			merged = slices.Insert(merged, i, t)
		}
		merged[i].ReplicaCount = max(merged[i].ReplicaCount, t.ReplicaCount)
		if t.Priority.Rank() > merged[i].Priority.Rank() {
			merged[i].Priority = t.Priority
		}
	}
	for _, c := range v.tally(key(tallyVersionTargets, id)) {
		merge(c.target)
	}
	for _, c := range v.tally(key(tallySnapshotTargets, id)) {
		if v.Region(c.target.Region) != nil {
			merge(c.target)
		}
	}
	return merged
}
