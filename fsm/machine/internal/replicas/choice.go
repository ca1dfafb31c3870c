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

// bestStore picks one of the eligible stores for a replica, or returns nil. That store may be unhealthy or full: the
// replica then waits for it, so that a passing fault does not put two replicas into one store.
func bestStore(view *state.View, k gallery.ReplicaKey, eligible func(*gallery.Store) bool) *gallery.Store {
	slot := k.Final().Slot
	class := gallery.ClassStandard
	if gallery.ClassOfSlot(slot) == gallery.PremiumLRS {
		class = gallery.ClassPremium
	}
	others := siblingsOf(view, k)
	candidates := slices.DeleteFunc(view.Stores(k.Region), func(s *gallery.Store) bool {
		return s.Class != class || others.excluded[s.Zone] || !eligible(s)
	})
	if len(candidates) == 0 {
		return nil
	}

	var related gallery.StoreID
	if len(candidates) > 1 && apply.Knows(view, feature.Spreading) && !outOfSpace(view, view.Replica(k)) {
		related = view.RelatedStore(k.Final())
	}
	describe := func(s *gallery.Store) storeorder.Facts {
		facts := storeorder.Facts{
			Sharing:   others.sharing(s),
			Fit:       spaceIn(view, s, k.Disk),
			Related:   s.ID == related,
			Nodes:     len(s.Nodes),
			Free:      s.Capacity.Usable(),
			FreeKnown: s.Capacity.Total > 0,
		}
		if len(s.Nodes) == 0 && s.Unserved == "" { // no node has reported on it since an upgrade
			facts.Nodes = len(view.Nodes(k.Region))
		}
		if s.State != gallery.StoreOK || s.Unserved != "" {
			facts.Fit = storeorder.Unhealthy
		} else if facts.Related { // shared data may make it fit, so only a failed attempt tells
			facts.Fit = storeorder.EnoughSpace
		}
		return facts
	}
	if apply.Knows(view, feature.StoreOrder) {
		candidates = storeorder.Best(candidates, describe)
	} else {
		candidates = legacyBest(view, k, candidates, others, related)
	}
	return slices.MinFunc(candidates, func(a, b *gallery.Store) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Name, b.Name))
	})
}

func notDraining(s *gallery.Store) bool { return !s.Draining }

// siblings says where a disk's other replicas of the same region and storage class are.
type siblings struct {
	perZone  map[string]int
	perStore map[gallery.StoreID]int
	excluded map[string]bool // the zones that zone redundancy forbids
}

func siblingsOf(view *state.View, k gallery.ReplicaKey) siblings {
	out := siblings{map[string]int{}, map[gallery.StoreID]int{}, map[string]bool{}}
	slot := k.Final().Slot
	for _, r := range view.ReplicasOfDisk(k.Disk) {
		other := r.Key.Final().Slot
		sameSet := r.Key.Region == k.Region && gallery.ClassOfSlot(other) == gallery.ClassOfSlot(slot)
		s := view.Store(r.Store)
		if !sameSet || other == slot || s == nil {
			continue
		}
		out.excluded[s.Zone] = out.excluded[s.Zone] || gallery.NeedDistinctZones(slot, other)
		leaving := apply.Knows(view, feature.StoreOrder) && !r.Key.IsMove() && view.Replica(r.Key.Move()) != nil
		if !leaving {
			out.perZone[s.Zone]++
			out.perStore[s.ID]++
		}
	}
	return out
}

func (o siblings) sharing(s *gallery.Store) storeorder.Sharing {
	return storeorder.Sharing{InStore: o.perStore[s.ID], InZone: o.perZone[s.Zone]}
}

// moreSeparateStore returns a store, with or without a node, that separates a replica from its siblings better than its
// own does, or nil.
func moreSeparateStore(view *state.View, r *gallery.Replica) *gallery.Store {
	best := bestStore(view, r.Key, notDraining)
	others := siblingsOf(view, r.Key)
	if best == nil || others.sharing(best).Compare(others.sharing(view.Store(r.Store))) >= 0 {
		return nil
	}
	return best
}

// spaceIn compares a store's last report with all of a disk. A replica that has failed for lack of space moves only to a
// store with a higher grade, so it cannot alternate between two that are both too small.
func spaceIn(view *state.View, s *gallery.Store, id gallery.DiskID) storeorder.Fit {
	switch disk := view.Disk(id); {
	case disk == nil || !apply.Knows(view, feature.SpacePlacement) || s.Capacity.Fits(disk.MaxTransfer()):
		return storeorder.EnoughSpace
	case s.Capacity.Fits(disk.CompressedSize()):
		return storeorder.TightSpace
	}
	return storeorder.TooLittleSpace
}

// outOfSpace reports whether a replica has failed for lack of space, and its store's report agrees. Without that
// agreement, it could alternate between two stores with outdated reports.
func outOfSpace(view *state.View, r *gallery.Replica) bool {
	if r == nil || r.Reason != gallery.ReasonStoreFull {
		return false
	}
	s := view.Store(r.Store)
	return s != nil && spaceIn(view, s, r.Key.Disk) < storeorder.EnoughSpace
}
