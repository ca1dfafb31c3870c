package replicas

import (
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// PlaceReplicas assigns stores to a disk's incomplete replicas and keeps one move for each complete replica on a draining
// store. It never removes a complete replica.
func PlaceReplicas(tx *state.Tx, disk gallery.DiskID) {
	if !apply.Knows(tx.View, feature.StoreOperations) {
		return
	}
	for _, r := range tx.ReplicasOfDisk(disk) {
		switch {
		case r.Key.IsMove() && !mustMove(tx.View, tx.Replica(r.Key.Final())):
			if !spreads(tx.View, r) {
				removeReplica(tx, r)
			}
		case !r.Whole():
			assignStore(tx, r)
		case mustMove(tx.View, r) && tx.Replica(r.Key.Move()) == nil:
			move := newMove(tx, r)
			state.Put(tx, move)
			assignStore(tx, move)
		case r.Displaced && r.State == gallery.ReplicaCompleted && tx.Replica(r.Key.Move()) == nil:
			returnDisplaced(tx, r)
		}
	}
}

// returnDisplaced starts the move of a displaced replica, as a spread would, once its store has a node again.
func returnDisplaced(tx *state.Tx, r *gallery.Replica) {
	if to := moreSeparateStore(tx.View, r); to != nil {
		if !to.AcceptsReplicas() {
			return
		}
		move := newMove(tx, r)
		move.Store = to.ID
		move.Spreading = true
		state.Put(tx, move)
	}
	row := *r
	row.Displaced = false
	state.Put(tx, &row)
}

func newMove(tx *state.Tx, r *gallery.Replica) *gallery.Replica {
	return &gallery.Replica{
		Key:      r.Key.Move(),
		Domain:   r.Domain,
		State:    gallery.ReplicaUnknown,
		Wanted:   tx.Now(),
		Priority: gallery.PriorityLow,
	}
}

// Dependable is View.Dependable for handlers that are older than cluster version 10. Until then, damage and outages did
// not count.
func Dependable(view *state.View, r *gallery.Replica, accepted state.Standing) bool {
	if !apply.Knows(view, feature.StoreOperations) {
		return r.State == gallery.ReplicaCompleted || (r.State == gallery.ReplicaRetiring && state.Retiring.In(accepted))
	}
	return view.Dependable(r, accepted)
}

func mustMove(view *state.View, r *gallery.Replica) bool {
	if r == nil || !r.Whole() {
		return false
	}
	s := view.Store(r.Store)
	return s != nil && s.Draining
}

// assignStore gives an incomplete replica a store, or a better one if its own cannot be written.
func assignStore(tx *state.Tx, r *gallery.Replica) {
	if r.Claim != nil {
		return
	}
	current := tx.Store(r.Store)
	usable := current != nil && current.AcceptsReplicas()
	writable := usable && current.State == gallery.StoreOK
	if writable && !outOfSpace(tx.View, r) {
		return
	}
	healthy := func(r *gallery.Replica) bool { return tx.Dependable(r, state.Servable) }
	if r.Remains() && !slices.ContainsFunc(tx.ReplicasOfDisk(r.Key.Disk), healthy) {
		return // its remaining data may be the only source
	}

	best := bestStore(tx.View, r.Key, (*gallery.Store).AcceptsReplicas)
	if best == nil && current == nil {
		awaitStore(tx, r)
	}
	if best == nil || usable && best.State != gallery.StoreOK {
		return
	}
	if writable && spaceIn(tx.View, best, r.Key.Disk) <= spaceIn(tx.View, current, r.Key.Disk) {
		return
	}

	row := gallery.Replica{
		Key:      r.Key,
		Domain:   r.Domain,
		Store:    best.ID,
		State:    gallery.ReplicaUnknown,
		Wanted:   r.Wanted,
		Priority: r.Priority,
		Paused:   r.Paused,
		Alerted:  r.Alerted,
	}
	if r.Reason == gallery.ReasonNoSource {
		row.State = r.State
		row.Reason = r.Reason
	}
	row.Displaced = apply.Knows(tx.View, feature.StoreOrder) && moreSeparateStore(tx.View, &row) != nil

	if current != nil {
		removeReplica(tx, r)
	}
	state.Put(tx, &row)
}

// awaitStore records why a replica has no store. If a suitable store only lacks a node, as in a partitioned region,
// the replica has not failed and operations keep waiting for it.
func awaitStore(tx *state.Tx, r *gallery.Replica) {
	if r.Reason == gallery.ReasonNoSource || r.Reason == gallery.ReasonUnreachable {
		return
	}
	row := *r
	row.State = gallery.ReplicaFailed
	row.Reason = gallery.ReasonNoStore
	row.LastError = "the region has no store for it"
	if s := bestStore(tx.View, r.Key, notDraining); s != nil {
		row.State = gallery.ReplicaUnknown
		row.Reason = gallery.ReasonStoreUnavailable
		row.LastError = "no node serves store " + s.Path()
	}
	if row.State != r.State || row.Reason != r.Reason || row.LastError != r.LastError {
		state.Put(tx, &row)
	}
}

// placeRegion revisits placement after a store of the region changed.
func placeRegion(tx *state.Tx, region gallery.RegionName) {
	if !apply.Knows(tx.View, feature.StoreOperations) {
		return
	}
	needsWork := func(r *gallery.Replica) bool {
		unsettled := !r.Whole() || r.Displaced || mustMove(tx.View, r)
		return r.State == gallery.ReplicaRetiring || r.Key.Region == region && unsettled
	}
	var previous gallery.DiskID
	for _, r := range tx.ReplicasOfRegion(region) {
		if r.Key.Disk != previous && slices.ContainsFunc(tx.ReplicasOfDisk(r.Key.Disk), needsWork) {
			reconcileDisk(tx, r.Key.Disk)
		}
		previous = r.Key.Disk
	}
}

// finishMove deletes the row of a finished move and the original replica. completed takes over the original's key.
func finishMove(tx *state.Tx, move, completed *gallery.Replica) {
	old := tx.Replica(move.Key.Final()) // never nil: PlaceReplicas removes a move together with its original
	state.Delete(tx, move)
	removeReplica(tx, old)
	completed.Key = old.Key
	completed.Spreading = false
	completed.State = old.State
	completed.Wanted = old.Wanted
	completed.Priority = old.Priority
}
