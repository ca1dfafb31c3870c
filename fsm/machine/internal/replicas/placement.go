package replicas

import (
	"cmp"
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
		}
	}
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

// ReplicaHealthy reports whether other replicas may be dropped in favor of r: it is complete and, from cluster version
// 10 on, readable and not known to be damaged. A handler that makes a replica healthy must call reconcileDisk.
func ReplicaHealthy(view *state.View, r *gallery.Replica) bool {
	return r.Whole() && (!apply.Knows(view, feature.StoreOperations) || r.Reason != gallery.ReasonDamaged && view.Readable(r))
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
	healthy := func(r *gallery.Replica) bool { return ReplicaHealthy(tx.View, r) }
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
	}
	if r.Reason == gallery.ReasonNoSource {
		row.State = r.State
		row.Reason = r.Reason
	}

	if current != nil {
		removeReplica(tx, r)
	}
	state.Put(tx, &row)
}

// space grades a store's free space for one disk. A replica that has failed for lack of space moves only to a store
// with a higher grade, so it cannot alternate between two that are both too small.
type space int

const (
	tooLittleSpace space = iota
	tightSpace           // for the disk's compressed size, but a transfer may write more
	enoughSpace          // for all that a transfer writes
)

// spaceIn compares a store's last report with all of a disk.
func spaceIn(view *state.View, s *gallery.Store, id gallery.DiskID) space {
	switch disk := view.Disk(id); {
	case disk == nil || !apply.Knows(view, feature.SpacePlacement) || s.Capacity.Fits(disk.MaxTransfer()):
		return enoughSpace
	case s.Capacity.Fits(disk.CompressedSize()):
		return tightSpace
	}
	return tooLittleSpace
}

// outOfSpace reports whether a replica has failed for lack of space, and its store's report agrees. Without that
// agreement, it could alternate between two stores with outdated reports.
func outOfSpace(view *state.View, r *gallery.Replica) bool {
	if r == nil || r.Reason != gallery.ReasonStoreFull {
		return false
	}
	s := view.Store(r.Store)
	return s != nil && spaceIn(view, s, r.Key.Disk) < enoughSpace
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
	if s := bestStore(tx.View, r.Key, func(s *gallery.Store) bool { return !s.Draining }); s != nil {
		row.State = gallery.ReplicaUnknown
		row.Reason = gallery.ReasonStoreUnavailable
		row.LastError = "no node serves store " + s.Path()
	}
	if row.State != r.State || row.Reason != r.Reason || row.LastError != r.LastError {
		state.Put(tx, &row)
	}
}

// bestStore picks one of the eligible stores, or returns nil. It skips those without space if another has some. It
// prefers the zone with the fewest replicas of the disk, then the store with the fewest, then a healthy store. Health
// comes after those so that a short outage does not put two replicas on one store. Among equals, it prefers a store that
// more nodes serve. Then it prefers the store that has the image's other versions, then one with space, then one that
// is not far smaller.
func bestStore(view *state.View, k gallery.ReplicaKey, eligible func(*gallery.Store) bool) *gallery.Store {
	slot := k.Final().Slot
	class := gallery.ClassStandard
	if gallery.ClassOfSlot(slot) == gallery.PremiumLRS {
		class = gallery.ClassPremium
	}

	perZone := map[string]int{}
	perStore := map[gallery.StoreID]int{}
	excluded := map[string]bool{}
	for _, r := range view.ReplicasOfDisk(k.Disk) {
		other := r.Key.Final().Slot
		if r.Key.Region != k.Region || other == slot || gallery.ClassOfSlot(other) != gallery.ClassOfSlot(slot) {
			continue
		}
		if s := view.Store(r.Store); s != nil {
			perZone[s.Zone]++
			perStore[s.ID]++
			excluded[s.Zone] = excluded[s.Zone] || gallery.NeedDistinctZones(slot, other)
		}
	}

	candidates := slices.DeleteFunc(view.Stores(k.Region), func(s *gallery.Store) bool {
		return s.Class != class || excluded[s.Zone] || !eligible(s)
	})
	if len(candidates) == 0 {
		return nil
	}

	var related gallery.StoreID
	if len(candidates) > 1 && apply.Knows(view, feature.Spreading) && !outOfSpace(view, view.Replica(k)) {
		related = state.RelatedStore(view, k.Final())
	}
	rank := func(s *gallery.Store) int {
		switch {
		case s.State != gallery.StoreOK:
			return 4
		case s.ID == related:
			return 0
		}
		return 1 + int(enoughSpace-spaceIn(view, s, k.Disk))
	}
	separation := func(a, b *gallery.Store) int {
		return cmp.Or(perZone[a.Zone]-perZone[b.Zone], perStore[a.ID]-perStore[b.ID])
	}
	if apply.Knows(view, feature.StoreChoice) {
		hasSpace := spaceTest(view, k, related)
		candidates = keepMostServed(keepBest(keepWithSpace(candidates, hasSpace), separation), hasSpace)
	} else {
		candidates = keepBest(candidates, separation)
	}
	candidates = keepBest(candidates, func(a, b *gallery.Store) int { return rank(a) - rank(b) })
	if apply.Knows(view, feature.StoreChoice) {
		candidates = dropFarSmaller(candidates)
	}
	return slices.MinFunc(candidates, func(a, b *gallery.Store) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Name, b.Name))
	})
}

// keepBest removes all stores but those that come first in an order.
func keepBest(stores []*gallery.Store, order func(a, b *gallery.Store) int) []*gallery.Store {
	best := slices.MinFunc(stores, order)
	return slices.DeleteFunc(stores, func(s *gallery.Store) bool { return order(s, best) > 0 })
}

// spaceTest returns a function that reports whether a store may have space for a replica. In the related store, shared
// data may make it fit, so only a failed attempt tells.
func spaceTest(view *state.View, k gallery.ReplicaKey, related gallery.StoreID) func(*gallery.Store) bool {
	needed := tightSpace
	if outOfSpace(view, view.Replica(k)) {
		needed = enoughSpace
	}
	return func(s *gallery.Store) bool {
		return s.State != gallery.StoreFull && (s.ID == related || spaceIn(view, s, k.Disk) >= needed)
	}
}

// keepWithSpace removes the stores without space, if a healthy one has space.
func keepWithSpace(stores []*gallery.Store, hasSpace func(*gallery.Store) bool) []*gallery.Store {
	if !slices.ContainsFunc(stores, func(s *gallery.Store) bool { return s.State == gallery.StoreOK && hasSpace(s) }) {
		return stores
	}
	return slices.DeleteFunc(stores, func(s *gallery.Store) bool { return !hasSpace(s) })
}

// keepMostServed removes the stores that fewer nodes serve than one that can take the replica.
func keepMostServed(stores []*gallery.Store, hasSpace func(*gallery.Store) bool) []*gallery.Store {
	most := 0
	for _, s := range stores {
		if s.State == gallery.StoreOK && hasSpace(s) {
			most = max(most, len(s.Nodes))
		}
	}
	return slices.DeleteFunc(stores, func(s *gallery.Store) bool {
		untracked := len(s.Nodes) == 0 // older cluster versions do not record which nodes serve a store
		return !untracked && len(s.Nodes) < most
	})
}

// dropFarSmaller removes the stores with less than half the free space of another. Smaller differences are ignored, so
// that the choice does not change with each report.
func dropFarSmaller(stores []*gallery.Store) []*gallery.Store {
	var most int64
	for _, s := range stores {
		most = max(most, s.Capacity.Usable())
	}
	return slices.DeleteFunc(stores, func(s *gallery.Store) bool { return !s.Capacity.Fits(most / 2) })
}

// placeRegion revisits placement after a store of the region changed.
func placeRegion(tx *state.Tx, region gallery.RegionName) {
	if !apply.Knows(tx.View, feature.StoreOperations) {
		return
	}
	needsWork := func(r *gallery.Replica) bool {
		return r.State == gallery.ReplicaRetiring || r.Key.Region == region && (!r.Whole() || mustMove(tx.View, r))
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
