package replicas

import (
	"slices"
	"time"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// PlanDisk makes a disk's replica rows match what its versions and snapshots request: the highest count for each region
// and storage class. New rows are Unknown. Rows that are no longer needed are removed, except that a complete one stays
// as Retiring until a needed one is complete (D11).
func PlanDisk(tx *state.Tx, disk gallery.DiskID) {
	if tx.Disk(disk) != nil {
		planReplicas(tx, disk)
		UpdateDiskOperations(tx, disk)
	}
}

// PlanDiskForOne is PlanDisk for use after a single version or snapshot was written or deleted. The caller updates that
// resource's operations. The disk's other resources, which may be thousands, are visited only if a replica changed.
func PlanDiskForOne(tx *state.Tx, disk gallery.DiskID) {
	if !apply.Knows(tx.View, feature.ReplicaSets) {
		PlanDisk(tx, disk)
		return
	}
	before := tx.ReplicasOfDisk(disk)
	planReplicas(tx, disk)
	if !slices.Equal(before, tx.ReplicasOfDisk(disk)) { // rows are immutable, so a change replaces the pointer
		UpdateDiskOperations(tx, disk)
	}
}

func planReplicas(tx *state.Tx, disk gallery.DiskID) {
	d := tx.Disk(disk)
	if d == nil {
		return
	}
	wanted := make(map[gallery.ReplicaKey]bool)
	for _, t := range tx.TargetsOfDisk(disk) {
		for _, s := range slotsOfTarget(tx.View, disk, t) {
			k := gallery.ReplicaKey{Disk: disk, Region: t.Region, Slot: s.Number}
			wanted[k] = true
			ensureReplica(tx, d, k, s.Store, t.Priority)
		}
	}
	for _, r := range tx.ReplicasOfDisk(disk) {
		if wanted[r.Key] || r.Key.IsMove() {
			continue
		}
		if !r.Whole() {
			removeReplica(tx, r)
		} else if r.State != gallery.ReplicaRetiring {
			row := *r
			row.State = gallery.ReplicaRetiring
			state.Put(tx, &row)
		}
	}
	reconcileReplicas(tx, disk)
}

// slotsOfTarget returns the slots of one target region. Existing replicas keep their stores. A slot's Store is empty if
// none is assigned yet.
func slotsOfTarget(view *state.View, disk gallery.DiskID, t gallery.TargetRegion) []gallery.Slot {
	var kept []gallery.Slot
	for _, r := range view.ReplicasOfDisk(disk) {
		if r.Key.Region == t.Region && r.Store != "" {
			kept = append(kept, gallery.Slot{Number: r.Key.Slot, Store: r.Store})
		}
	}
	if !apply.Knows(view, feature.ReplicaSets) { // from cluster version 10 on, PlaceReplicas assigns the stores of new slots
		if placed, err := gallery.Slots(t, StoresOf(view, t.Region), kept...); err == nil {
			return placed
		}
	}
	var out []gallery.Slot
	for _, n := range gallery.SlotNumbers(t.StorageClass, t.ReplicaCount) {
		s := gallery.Slot{Number: n}
		if i := slices.IndexFunc(kept, func(k gallery.Slot) bool { return k.Number == n }); i >= 0 {
			s.Store = kept[i].Store
		}
		out = append(out, s)
	}
	return out
}

func StoresOf(view *state.View, region gallery.RegionName) []gallery.Store {
	rows := view.Stores(region)
	out := make([]gallery.Store, 0, len(rows))
	for _, s := range rows {
		out = append(out, *s)
	}
	return out
}

// ensureReplica creates or updates the row of a desired replica. store is empty if it has none yet.
func ensureReplica(tx *state.Tx, d *gallery.Disk, k gallery.ReplicaKey, store gallery.StoreID, p gallery.Priority) {
	if p == gallery.PriorityNormal {
		p = ""
	}

	old := tx.Replica(k)
	if old != nil && old.Store != store && old.Store != "" {
		removeReplica(tx, old) // its slot was assigned to another store
		old = nil
	}

	row := gallery.Replica{Key: k, Domain: d.Domain, State: gallery.ReplicaUnknown, Wanted: tx.Now()}
	if old != nil {
		row = *old
	}
	row.Priority = p
	switch {
	case old != nil && old.Store == store && old.State != gallery.ReplicaRetiring:
		if old.Priority == p {
			return
		}
	case old != nil && old.Store == store:
		row.State = gallery.ReplicaCompleted
	case store == "":
		row.State = gallery.ReplicaFailed
		row.Reason = gallery.ReasonNoStore
	case old != nil && old.Store == "":
		row.Store = store
		row.State = gallery.ReplicaUnknown
		row.Reason = ""
		row.NextRetry = time.Time{}
	default:
		row.Store = store
	}
	state.Put(tx, &row)
}

// reconcileDisk updates a disk's replicas and operations after a replica changed. Retiring replicas are removed once a
// healthy one is Completed (D11). If no replica is complete, all get the reason NoSource, which is cleared when one
// completes.
func reconcileDisk(tx *state.Tx, disk gallery.DiskID) {
	markVerifiedIfCopied(tx, disk)
	reconcileReplicas(tx, disk)
	UpdateDiskOperations(tx, disk)
}

// KeyReturned reconciles the disks that may have waited for a region to unwrap the key of a domain.
func KeyReturned(tx *state.Tx, region gallery.RegionName, domain gallery.Domain) {
	unsettled := func(r *gallery.Replica) bool { return r.State != gallery.ReplicaCompleted }
	for _, r := range tx.ReplicasOfRegion(region) {
		if r.Domain == domain && slices.ContainsFunc(tx.ReplicasOfDisk(r.Key.Disk), unsettled) {
			reconcileDisk(tx, r.Key.Disk)
		}
	}
}

func reconcileReplicas(tx *state.Tx, disk gallery.DiskID) {
	rows := tx.ReplicasOfDisk(disk)
	completed := slices.ContainsFunc(rows, func(r *gallery.Replica) bool { return Dependable(tx.View, r, state.Good) })
	anyComplete := slices.ContainsFunc(rows, (*gallery.Replica).Whole)
	for _, r := range rows {
		switch {
		case r.State == gallery.ReplicaRetiring && completed:
			removeReplica(tx, r)
		case !anyComplete && r.Reason != gallery.ReasonNoSource:
			setNoSource(tx, r)
		case anyComplete && r.Reason == gallery.ReasonNoSource:
			row := *r
			row.Reason = ""
			row.NextRetry = time.Time{}
			if row.Claim == nil {
				row.State = gallery.ReplicaUnknown
			}
			if row.Store == "" {
				row.State = gallery.ReplicaFailed
				row.Reason = gallery.ReasonNoStore
			}
			state.Put(tx, &row)
		}
	}
	PlaceReplicas(tx, disk)
}

// RetryReplicas makes the failed replicas of a disk due for an immediate retry. It runs when a user writes a version
// again, and that write's operation waits for the outcome. Replicas without a source or a store stay failed, since a
// retry cannot help.
func RetryReplicas(tx *state.Tx, disk gallery.DiskID) {
	for _, r := range tx.ReplicasOfDisk(disk) {
		if r.State != gallery.ReplicaFailed || r.Reason == gallery.ReasonNoSource || r.Reason == gallery.ReasonNoStore {
			continue
		}
		row := *r
		row.State = gallery.ReplicaUnknown
		row.Reason = ""
		row.NextRetry = time.Time{}
		state.Put(tx, &row)
	}
}

// setNoSource marks a replica whose disk is complete in no region. A worker that holds its lease may still have all the
// data, so the lease stays.
func setNoSource(tx *state.Tx, r *gallery.Replica) {
	row := *r
	row.Reason = gallery.ReasonNoSource
	if row.Claim == nil {
		row.State = gallery.ReplicaFailed
	}
	state.Put(tx, &row)
}

// removeReplica deletes a replica's row. If its store may contain data for it, it leaves a tombstone for garbage
// collection. That data is kept until another replica has been read back (D13).
func removeReplica(tx *state.Tx, r *gallery.Replica) {
	held := r.Whole() || !r.Table.IsZero() // it is complete, or once was
	if r.Store != "" && (held || r.Claim != nil || len(r.Tried) > 0) {
		t := &gallery.Tombstone{Repository: r.Repository(), Index: tx.Index(), Disk: r.Key.Disk, Time: tx.Now()}
		if d := tx.Disk(r.Key.Disk); d != nil && held {
			t.Root = d.Root
			if apply.Knows(tx.View, feature.GarbageCollection) {
				t.Table = r.Table
			}
			if apply.Knows(tx.View, feature.KeptCopies) {
				t.Size = d.Size
			}
		}
		t.Kept = apply.Knows(tx.View, feature.KeptCopies)
		if epochs := endedEpochs(r); t.Kept && len(epochs) > 0 {
			t.Leases = &epochs
		}
		state.Put(tx, t)
	}
	state.Delete(tx, r)
}

// ReleaseDisk runs after a version or snapshot of a disk was removed. It deletes the disk and its replicas if nothing
// else uses it, and plans the replicas again otherwise.
func ReleaseDisk(tx *state.Tx, disk gallery.DiskID) {
	if tx.Referred(disk) {
		PlanDiskForOne(tx, disk)
		return
	}
	for _, r := range tx.ReplicasOfDisk(disk) {
		removeReplica(tx, r)
	}
	d := tx.Disk(disk)
	if d != nil && apply.Knows(tx.View, feature.TwinCopies) {
		keepForTwin(tx, d)
	}
	releaseCopies(tx, disk, tx.Index())
	if d != nil {
		state.Delete(tx, d)
	}
}

// AbandonUpload ends an open upload, and leaves a tombstone so that garbage collection can account for its data.
func AbandonUpload(tx *state.Tx, u *gallery.Upload) {
	row := *u
	row.State = gallery.UploadAbandoned
	state.Put(tx, &row)
	state.Put(tx, &gallery.Tombstone{Repository: u.Repository(), Index: tx.Index(), Disk: gallery.DiskID(u.ID), Time: tx.Now()})
}
