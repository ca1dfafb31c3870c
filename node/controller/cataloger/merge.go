package cataloger

import (
	"cmp"
	"slices"
	"strings"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

// storeReport is the response of one store's node.
type storeReport struct {
	resource.Evidence
	store     *gallery.Store
	err       error
	dismissed bool // so it was not asked

	// merge derives these from the findings.
	unreadable bool                  // some of its later entries
	dropped    map[resourceName]bool // the versions that it has dropped, with their definitions and galleries
}

func (r *storeReport) summarize() {
	r.dropped = map[resourceName]bool{}
	for _, f := range r.Findings {
		r.unreadable = r.unreadable || f.Kind == v1.LaterUnreadable
		if f.Kind != v1.LaterDeletion || f.Agrees {
			continue
		}
		for name := resourceOf(f.LaterChange); name.Name != ""; name.Name = name.Parent() {
			r.dropped[nameOf(name, "")] = true
		}
	}
}

// resourceOf returns the name of the catalog entry that records a change.
func resourceOf(c v1.LaterChange) catalog.Resource {
	r := catalog.Resource{Subscription: gallery.SubscriptionID(c.Subscription), Name: c.Name}
	if c.Kind == v1.LaterChannel {
		r.Name = r.Parent()
	}
	return r
}

// mayOmit reports whether the store may know more about a change than it has reported.
func (r *storeReport) mayOmit(c v1.LaterChange) bool {
	cut := (r.More > 0 || len(r.Findings) >= maxFindings) && len(r.Findings) > 0
	beyond := cut && compareChanges(r.Findings[len(r.Findings)-1].LaterChange, c) < 0
	unread := r.err != nil || r.dismissed
	return unread || r.unreadable || beyond
}

// storeFinding is a finding together with the store that reported it.
type storeFinding struct {
	resource.Finding
	store *gallery.Store
}

// kindOrder is the order in which changes are listed. Changes that stop a version from being served come first, and
// versions come before the channels that refer to them.
var kindOrder = []string{
	v1.LaterKey, v1.LaterRevocation, v1.LaterDeletion, v1.LaterVersion, v1.LaterSettings, v1.LaterChannel, v1.LaterUnreadable,
}

// compareChanges returns 0 for two findings about the same change.
func compareChanges(a, b v1.LaterChange) int {
	return cmp.Or(
		cmp.Compare(slices.Index(kindOrder, a.Kind), slices.Index(kindOrder, b.Kind)),
		cmp.Compare(a.Subscription, b.Subscription),
		cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)),
		slices.Compare(a.Roots, b.Roots),
		cmp.Compare(a.StoreID, b.StoreID))
}

// merge combines the reports of all stores into a list that has each change once. Stores can disagree, because some may
// have been offline before the cluster was lost.
func merge(reports []storeReport) (changes []v1.LaterChange) {
	var all []storeFinding
	for i, r := range reports {
		if r.err != nil {
			continue
		}
		reports[i].summarize()
		for _, f := range r.Findings {
			all = append(all, storeFinding{f, r.store})
		}
	}
	slices.SortStableFunc(all, func(a, b storeFinding) int {
		return cmp.Or(compareChanges(a.LaterChange, b.LaterChange), cmp.Compare(b.Index, a.Index))
	})

	for len(all) > 0 {
		n := 1
		for n < len(all) && compareChanges(all[0].LaterChange, all[n].LaterChange) == 0 {
			n++
		}
		if change, ok := mergeOne(all[:n], reports); ok {
			changes = append(changes, change)
		}
		all = all[n:]
	}
	return changes
}

// mergeOne combines the findings about one change, which are ordered from newest to oldest. It returns false if all of
// them agree with the cluster.
func mergeOne(same []storeFinding, reports []storeReport) (v1.LaterChange, bool) {
	differing := slices.DeleteFunc(slices.Clone(same), func(w storeFinding) bool { return w.Agrees })
	if len(differing) == 0 {
		return v1.LaterChange{}, false
	}
	newest := differing[0]
	change := newest.LaterChange
	for _, w := range differing {
		change.Stores = append(change.Stores, w.store.Path())
	}
	slices.Sort(change.Stores)
	change.Stores = slices.Compact(change.Stores)

	switch change.Kind {
	case v1.LaterChannel:
		i := slices.IndexFunc(same, func(w storeFinding) bool { return w.Generation == newest.Generation })
		if same[i].Agrees {
			markObsolete(&change, "store "+same[i].store.Path()+" knows that it was moved back")
		}
		fallthrough
	case v1.LaterSettings:
		if newer := agreesLater(differing, reports); newer != nil {
			markObsolete(&change, "store "+newer.Path()+" has a newer catalog, which agrees with the cluster")
		}
	case v1.LaterDeletion:
		mergeDeletion(&change, same, differing, reports)
	case v1.LaterRevocation, v1.LaterVersion:
		// Only a later entry of the same generation can have undone a revocation.
		i := slices.IndexFunc(differing, func(w storeFinding) bool { return w.Reason != "" && w.Generation != newest.Generation })
		if change.Reason == "" && i >= 0 {
			stores := change.Stores
			change = differing[i].LaterChange
			change.Stores = stores
		}
		if dropped := droppedBeforeRestore(differing); dropped != nil && change.Conflict == "" {
			change.Conflict = "store " + dropped.Path() + " had dropped it before an earlier restore, so it may have been deleted; " +
				"dismiss it, or get it with loggia rescue pull --allow-deleted"
		}
		if dropped := droppedBy(differing, reports); dropped != nil && change.Conflict == "" {
			change.Conflict = "store " + dropped.Path() + " has a newer catalog without it, so it may have been deleted; " +
				"dismiss it, or get it with loggia rescue import"
		}
	}
	return change, true
}

func markObsolete(change *v1.LaterChange, why string) {
	change.Obsolete = true
	change.Conflict = ""
	change.Detail = why
	change.Channel = nil
	change.Settings = nil
}

// agreesLater returns a store that has described the same resource, and reports no difference although its catalog is newer
// than all those that do. It returns nil if there is none.
func agreesLater(differing []storeFinding, reports []storeReport) *gallery.Store {
	newest := differing[0]
	if slices.ContainsFunc(differing, func(w storeFinding) bool { return w.Generation != newest.Generation }) {
		return nil
	}
	for _, r := range silentAndNewer(differing, reports) {
		if !r.dropped[nameOf(resourceOf(newest.LaterChange), "")] {
			return r.store
		}
	}
	return nil
}

// mergeDeletion decides whether a version that is missing from some catalogs was really deleted. It marks the deletion
// as obsolete if each of those stores is known to have only lost its replica. That is known when another store's entry
// still has the version, and does not list the store among its holders.
func mergeDeletion(change *v1.LaterChange, same, differing []storeFinding, reports []storeReport) {
	explained := func(w storeFinding) bool {
		return len(w.Holders) > 0 && slices.ContainsFunc(same, func(other storeFinding) bool {
			return other.Agrees && !slices.Contains(other.Holders, w.store.ID)
		})
	}
	unexplained := slices.DeleteFunc(slices.Clone(differing), explained)
	if len(unexplained) == 0 {
		markObsolete(change, "it was only removed from "+strings.Join(change.Stores, ", "))
		return
	}
	certain := slices.IndexFunc(unexplained, func(w storeFinding) bool { return w.Conflict == "" })
	change.Detail = unexplained[max(certain, 0)].Detail
	change.Conflict = unexplained[max(certain, 0)].Conflict

	// Only a soft deletion is recorded in an entry. Any other is inferred from a missing entry, and the version may instead
	// have moved to any store, even to one that did not hold it in the recovered state.
	if change.Conflict != "" || slices.ContainsFunc(unexplained, func(w storeFinding) bool { return len(w.Holders) == 0 }) {
		return
	}
	if i := slices.IndexFunc(reports, func(r storeReport) bool { return r.mayOmit(*change) }); i >= 0 {
		advice := "delete the version, or dismiss the change"
		if reports[i].err != nil {
			advice = "start its node or remove it, or delete the version"
		}
		change.Detail = "its entry is missing"
		change.Conflict = "store " + reports[i].store.Path() + " was not read in full, and the version may only have moved there; " + advice
	}
}

// droppedBeforeRestore returns a store that has the entry of a deleted version only from an abandoned restore, or nil. It
// ignores a store that had only lost its replica, or that got the same content again.
func droppedBeforeRestore(differing []storeFinding) *gallery.Store {
	for _, w := range differing {
		explains := func(other storeFinding) bool {
			return !other.Dropped && (other.store.ID == w.store.ID || !slices.Contains(other.Holders, w.store.ID))
		}
		if w.Dropped && !slices.ContainsFunc(differing, explains) {
			return w.store
		}
	}
	return nil
}

// droppedBy looks for a sign that a version which the cluster lacks was deleted again. It returns a store that once
// held the version, and whose catalog lacks it although that catalog is newer than all those that have it. It returns
// nil if there is no such store.
func droppedBy(differing []storeFinding, reports []storeReport) *gallery.Store {
	if newer := silentAndNewer(differing, reports); differing[0].Missing && len(newer) > 0 {
		return newer[0].store
	}
	return nil
}

// silentAndNewer returns the holders that do not report a change, and whose catalogs are newer than all those that do.
func silentAndNewer(differing []storeFinding, reports []storeReport) (silent []storeReport) {
	newest := differing[0]
	reportsIt := func(r storeReport) bool {
		return slices.ContainsFunc(differing, func(w storeFinding) bool { return w.store.ID == r.store.ID })
	}
	lastSeen := newest.Index
	for _, r := range reports {
		if reportsIt(r) && r.Generation == newest.Generation {
			lastSeen = max(lastSeen, r.Index)
		}
	}

	for _, r := range reports {
		newer := r.Generation == newest.Generation && r.Index > lastSeen
		lacksIt := !r.mayOmit(newest.LaterChange) && !reportsIt(r)
		if newer && lacksIt && slices.Contains(newest.Holders, r.store.ID) {
			silent = append(silent, r)
		}
	}
	return silent
}
