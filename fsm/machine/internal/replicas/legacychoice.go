package replicas

import (
	"cmp"
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/storeorder"
)

// legacyBest returns the preferred stores before feature.StoreOrder. Older logs replay through it, so its results must
// never change.
func legacyBest(view *state.View, k gallery.ReplicaKey, candidates []*gallery.Store, others siblings,
	related gallery.StoreID) []*gallery.Store {
	rank := func(s *gallery.Store) int {
		switch {
		case s.State != gallery.StoreOK:
			return 4
		case s.ID == related:
			return 0
		}
		return 1 + int(storeorder.EnoughSpace-spaceIn(view, s, k.Disk))
	}
	separation := func(a, b *gallery.Store) int {
		return cmp.Or(others.perZone[a.Zone]-others.perZone[b.Zone], others.perStore[a.ID]-others.perStore[b.ID])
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
	return candidates
}

// keepBest removes all stores but those that come first in an order.
func keepBest(stores []*gallery.Store, order func(a, b *gallery.Store) int) []*gallery.Store {
	best := slices.MinFunc(stores, order)
	return slices.DeleteFunc(stores, func(s *gallery.Store) bool { return order(s, best) > 0 })
}

// spaceTest returns a function that reports whether a store may have space for a replica. In the related store, shared
// data may make it fit, so only a failed attempt tells.
func spaceTest(view *state.View, k gallery.ReplicaKey, related gallery.StoreID) func(*gallery.Store) bool {
	needed := storeorder.TightSpace
	if outOfSpace(view, view.Replica(k)) {
		needed = storeorder.EnoughSpace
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
