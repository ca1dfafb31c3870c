package machine

import (
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// planDisk makes the replica rows of a disk what its versions and snapshots want, the largest count of each region and class. New rows are Unknown.
// Rows that nobody wants any more go, but a whole one stays Retiring while no wanted one is whole (D11).
func planDisk(tx *state.Tx, disk gallery.DiskID) {
	if tx.Disk(disk) != nil {
		planReplicas(tx, disk)
		updateDiskOperations(tx, disk)
	}
}

// planDiskForOne is plan after a single version or snapshot was written or deleted. The caller updates the operations of that
// resource. Those of the others, which may be thousands, are visited only if a replica changed.
func planDiskForOne(tx *state.Tx, disk gallery.DiskID) {
	if !knows(tx.View, feature.ReplicaSets) {
		planDisk(tx, disk)
		return
	}
	before := tx.ReplicasOfDisk(disk)
	planReplicas(tx, disk)
	if !slices.Equal(before, tx.ReplicasOfDisk(disk)) { // rows are immutable, so a change replaces the pointer
		updateDiskOperations(tx, disk)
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
	settleReplicas(tx, disk)
}

// slotsOfTarget places the replicas of one target, keeping the places they have. Slots for which the region has no store have none.
func slotsOfTarget(view *state.View, disk gallery.DiskID, t gallery.TargetRegion) []gallery.Slot {
	var kept []gallery.Slot
	for _, r := range view.ReplicasOfDisk(disk) {
		if r.Key.Region == t.Region && r.Store != "" {
			kept = append(kept, gallery.Slot{Number: r.Key.Slot, Store: r.Store})
		}
	}
	if !knows(view, feature.ReplicaSets) { // from version 10 on, place assigns the stores of new slots
		if placed, err := gallery.Slots(t, storesOf(view, t.Region), kept...); err == nil {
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

func storesOf(view *state.View, region gallery.RegionName) []gallery.Store {
	rows := view.Stores(region)
	out := make([]gallery.Store, 0, len(rows))
	for _, s := range rows {
		out = append(out, *s)
	}
	return out
}

// ensureReplica makes sure that a wanted replica has a row, in a store if there is one.
func ensureReplica(tx *state.Tx, d *gallery.Disk, k gallery.ReplicaKey, store gallery.StoreID, p gallery.Priority) {
	if p == gallery.PriorityNormal {
		p = ""
	}
	old := tx.Replica(k)
	if old != nil && old.Store != store && old.Store != "" {
		removeReplica(tx, old) // its store is no place for it any more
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
		row.State, row.Reason = gallery.ReplicaFailed, gallery.ReasonNoStore
	case old != nil && old.Store == "":
		row.Store, row.State, row.Reason, row.NextRetry = store, gallery.ReplicaUnknown, "", zeroTime
	default:
		row.Store = store
	}
	state.Put(tx, &row)
}

// settleDisk ends what a disk's whole copies decide: Retiring rows go once a healthy copy is Completed (D11); without any whole
// copy the others say NoSource, and with one they no longer do.
func settleDisk(tx *state.Tx, disk gallery.DiskID) {
	settleReplicas(tx, disk)
	updateDiskOperations(tx, disk)
}

func settleReplicas(tx *state.Tx, disk gallery.DiskID) {
	rows := tx.ReplicasOfDisk(disk)
	completed := slices.ContainsFunc(rows, func(r *gallery.Replica) bool {
		return r.State == gallery.ReplicaCompleted && replicaHealthy(tx.View, r)
	})
	anyComplete := slices.ContainsFunc(rows, (*gallery.Replica).Whole)
	for _, r := range rows {
		switch {
		case r.State == gallery.ReplicaRetiring && completed:
			removeReplica(tx, r)
		case !anyComplete && r.Reason != gallery.ReasonNoSource:
			setNoSource(tx, r)
		case anyComplete && r.Reason == gallery.ReasonNoSource:
			row := *r
			row.Reason, row.NextRetry = "", zeroTime
			if row.Claim == nil {
				row.State = gallery.ReplicaUnknown
			}
			if row.Store == "" {
				row.State, row.Reason = gallery.ReplicaFailed, gallery.ReasonNoStore
			}
			state.Put(tx, &row)
		}
	}
	placeReplicas(tx, disk)
}

// retryReplicas makes the failed copies of a disk due at once: whoever writes the version again asks for that, and their operation waits
// for what comes of it. What no attempt can cure stays as it is.
func retryReplicas(tx *state.Tx, disk gallery.DiskID) {
	for _, r := range tx.ReplicasOfDisk(disk) {
		if r.State != gallery.ReplicaFailed || r.Reason == gallery.ReasonNoSource || r.Reason == gallery.ReasonNoStore {
			continue
		}
		row := *r
		row.State, row.Reason, row.NextRetry = gallery.ReplicaUnknown, "", zeroTime
		state.Put(tx, &row)
	}
}

// setNoSource says that no region has the bytes. A worker that has claimed the replica may still hold
// them all, so its claim stands.
func setNoSource(tx *state.Tx, r *gallery.Replica) {
	row := *r
	row.Reason = gallery.ReasonNoSource
	if row.Claim == nil {
		row.State = gallery.ReplicaFailed
	}
	state.Put(tx, &row)
}

// removeReplica takes a replica's row away and tells the collector of what may lie in its store.
func removeReplica(tx *state.Tx, r *gallery.Replica) {
	held := r.Whole() || !r.Table.IsZero() // whole, or what is left of a whole one
	if r.Store != "" && (held || r.Claim != nil || len(r.Tried) > 0) {
		t := &gallery.Tombstone{Repository: r.Repository(), Index: tx.Index(), Disk: r.Key.Disk, Time: tx.Now()}
		if d := tx.Disk(r.Key.Disk); d != nil && held {
			t.Root = d.Root
			if knows(tx.View, feature.GarbageCollection) {
				t.Table = r.Table
			}
		}
		state.Put(tx, t)
	}
	state.Delete(tx, r)
}

// releaseDisk follows the removal of a version or a snapshot: a disk that none has goes with its replicas.
func releaseDisk(tx *state.Tx, disk gallery.DiskID) {
	if tx.Referred(disk) {
		planDiskForOne(tx, disk)
		return
	}
	for _, r := range tx.ReplicasOfDisk(disk) {
		removeReplica(tx, r)
	}
	if d := tx.Disk(disk); d != nil {
		state.Delete(tx, d)
	}
}
