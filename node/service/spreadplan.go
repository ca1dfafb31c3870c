package service

import (
	"cmp"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/diskspace"
	"loggia/internal/storeorder"
)

// layout is the placement of a region's replicas, on which a spread is planned. Unfinished moves count as done.
type layout struct {
	stores   []*loadedStore // by name
	replicas []*placedReplica
	byDisk   map[gallery.DiskID][]*placedReplica
}

type loadedStore struct {
	*gallery.Store
	load     int64          // the sizes of its replicas
	incoming int64          // estimated bytes of those that it has yet to receive
	leaving  int64          // estimated bytes that garbage collection frees once replicas have moved away
	families map[family]int // the number of its replicas in each
}

// family identifies replicas that share data if they are in one store: the same slot of one image's versions.
type family struct {
	image string // or the disk, if no version has it
	slot  int
}

type placedReplica struct {
	key      gallery.ReplicaKey
	family   family
	size     int64
	alone    int64 // the most bytes that it takes in a store without its family
	added    int64 // the bytes that it takes beside others of its family
	frees    int64 // the bytes that its removal is assumed to free
	movable  bool
	balanced int          // how often balance has moved it
	from     *loadedStore // has its data; nil if none has yet
	at       *loadedStore
	charged  int64 // its part of at.incoming
}

func readLayout(v *state.View, region gallery.RegionName) *layout {
	l := &layout{byDisk: map[gallery.DiskID][]*placedReplica{}}
	byID := map[gallery.StoreID]*loadedStore{}
	for _, s := range v.Stores(region) {
		byID[s.ID] = &loadedStore{Store: s, families: map[family]int{}}
		l.stores = append(l.stores, byID[s.ID])
		for _, t := range v.TombstonesOfStore(s.ID) { // so that a second spread does not move more before a collection
			if disk := v.Disk(t.Disk); disk != nil && !t.Root.IsZero() {
				byID[s.ID].leaving += disk.Stored - disk.Deduplicated
			}
		}
	}
	slices.SortFunc(l.stores, func(a, b *loadedStore) int { return cmp.Compare(a.Name, b.Name) })

	for _, row := range v.ReplicasOfRegion(region) {
		at := byID[row.Store]
		if at == nil || row.Key.IsMove() || row.State == gallery.ReplicaRetiring {
			continue
		}
		disk := v.Disk(row.Key.Disk)
		r := &placedReplica{key: row.Key, family: family{string(disk.ID), row.Key.Slot}, size: disk.CompressedSize()}
		r.alone = disk.MaxTransfer()
		r.added = disk.Stored - disk.Deduplicated
		r.frees = r.added
		if users := v.VersionsOfDisk(disk.ID); len(users) > 0 {
			r.family.image = string(users[0].Ref.Subscription) + "/" + users[0].Ref.ImageRef.String()
		}
		if row.Whole() {
			r.from = at
			r.added = min(r.added, row.Stored)
			r.movable = v.Standing(row).In(state.Servable) && v.Referred(disk.ID)
		}
		if move := v.Replica(row.Key.Move()); move != nil {
			at = cmp.Or(byID[move.Store], at)
			r.movable = false
		}
		l.add(r, at)
	}
	return l
}

func (l *layout) add(r *placedReplica, at *loadedStore) {
	l.replicas = append(l.replicas, r)
	l.byDisk[r.key.Disk] = append(l.byDisk[r.key.Disk], r)
	r.place(at)
}

func (r *placedReplica) place(to *loadedStore) {
	if r.at != nil {
		r.at.load -= r.size
		r.at.incoming -= r.charged
		r.at.families[r.family]--
	}
	if r.from != nil && r.at != nil && r.at != r.from {
		r.from.leaving -= r.frees
	}
	if r.from != nil && to != r.from {
		r.from.leaving += r.frees
	}
	r.at = to
	r.charged = to.spaceFor(r)
	to.load += r.size
	to.incoming += r.charged
	to.families[r.family]++
}

// spaceFor estimates the bytes that replicas of one family would add to the store.
func (s *loadedStore) spaceFor(group ...*placedReplica) int64 {
	var added, largest int64
	for _, r := range group {
		if r.from != s {
			added += r.added
			largest = max(largest, r.alone)
		}
	}
	if s.families[group[0].family] > 0 {
		return added
	}
	return max(added, largest)
}

func (s *loadedStore) fits(group ...*placedReplica) bool {
	return s.Capacity.Fits(diskspace.WithOverhead(s.incoming + s.spaceFor(group...)))
}

// room returns the free space that remains when the store has received its replicas, if its capacity is known.
func (s *loadedStore) room() int64 { return s.Capacity.Usable() - s.incoming }

// best chooses among stores that allow a replica and have space for it. Of equal ones, it takes the least loaded.
func (l *layout) best(r *placedReplica, stores []*loadedStore) *loadedStore {
	stores = storeorder.Best(stores, func(s *loadedStore) storeorder.Facts {
		return storeorder.Facts{
			Sharing:   l.crowding(r, s),
			Fit:       storeorder.EnoughSpace,
			Related:   s.families[r.family] > 0,
			Nodes:     len(s.Nodes),
			Free:      s.room(),
			FreeKnown: s.Capacity.Total > 0,
		}
	})
	return slices.MinFunc(stores, func(a, b *loadedStore) int { return cmp.Compare(a.load, b.load) })
}

// spread changes the layout, and returns the replicas that must move. It separates the replicas of each disk, and then
// evens out the stores with whole families. The second goal never costs the first, and balance moves each replica
// only a few times, so the loop ends.
func (l *layout) spread() (moves []*placedReplica) {
	for changed := true; changed; {
		changed = l.separate() || l.balance()
	}
	for _, r := range l.replicas {
		if r.movable && r.at != r.from {
			moves = append(moves, r)
		}
	}
	return moves
}

// allows reports whether a replica may move to a store, given the space.
func (l *layout) allows(r *placedReplica, to *loadedStore) bool {
	sameZone := func(other *placedReplica) bool {
		inZone := other.at.Zone == to.Zone || other.from != nil && other.from.Zone == to.Zone
		return other != r && inZone && gallery.NeedDistinctZones(r.key.Slot, other.key.Slot)
	}
	suitable := to.Class == r.at.Class && to.AcceptsReplicas() && to.State == gallery.StoreOK
	return r.movable && suitable && l.keepsReaders(r, to) && !slices.ContainsFunc(l.byDisk[r.key.Disk], sameZone)
}

// keepsReaders reports whether each node that serves a replica would still have the disk in one of its stores after a
// move. Of the other replicas, only one that stays counts, and only in a lower slot, which outlasts a lower count.
func (l *layout) keepsReaders(r *placedReplica, to *loadedStore) bool {
	return !slices.ContainsFunc(r.from.Nodes, func(node gallery.NodeID) bool {
		covers := func(other *placedReplica) bool {
			lower := other.key.Slot < r.key.Slot && gallery.ClassOfSlot(other.key.Slot) == gallery.ClassOfSlot(r.key.Slot)
			return lower && other.movable && !other.at.Draining &&
				slices.Contains(other.from.Nodes, node) && slices.Contains(other.at.Nodes, node)
		}
		return !slices.Contains(to.Nodes, node) && !slices.ContainsFunc(l.byDisk[r.key.Disk], covers)
	})
}

// partialStores names the stores in service that lack a node which another store has.
func (l *layout) partialStores() (names []string) {
	nodes := map[gallery.NodeID]bool{}
	for _, s := range l.stores {
		for _, id := range s.Nodes {
			nodes[id] = true
		}
	}
	for _, s := range l.stores {
		if s.AcceptsReplicas() && len(s.Nodes) < len(nodes) {
			names = append(names, s.Name)
		}
	}
	return names
}

// crowding rates a store for a replica by the disk's other replicas: first by those in the store, then in its zone.
func (l *layout) crowding(r *placedReplica, s *loadedStore) (n storeorder.Sharing) {
	for _, other := range l.byDisk[r.key.Disk] {
		if other != r && other.at == s {
			n.InStore++
		}
		if other != r && other.at.Zone == s.Zone {
			n.InZone++
		}
	}
	return n
}

// betterStores returns the stores in which a replica would be less crowded.
func (l *layout) betterStores(r *placedReplica) []*loadedStore {
	now := l.crowding(r, r.at)
	return slices.DeleteFunc(slices.Clone(l.stores), func(s *loadedStore) bool {
		return l.crowding(r, s).Compare(now) >= 0 || !l.allows(r, s)
	})
}

// separate moves replicas away from others of their disk, the highest slots first.
func (l *layout) separate() (changed bool) {
	for _, r := range slices.Backward(l.replicas) {
		candidates := slices.DeleteFunc(l.betterStores(r), func(s *loadedStore) bool { return !s.fits(r) })
		if len(candidates) == 0 {
			continue
		}
		r.place(l.best(r, candidates))
		changed = true
	}
	return changed
}

// separated returns the disks that have several replicas of one storage class in a store, of which the planned moves
// put one into a store without any.
func (l *layout) separated(moves []*placedReplica) (disks []gallery.DiskID) {
	for _, r := range moves {
		siblingsIn := func(s *loadedStore) bool {
			return slices.ContainsFunc(l.byDisk[r.key.Disk], func(other *placedReplica) bool {
				return other != r && other.from == s && gallery.ClassOfSlot(other.key.Slot) == gallery.ClassOfSlot(r.key.Slot)
			})
		}
		if siblingsIn(r.from) && !siblingsIn(r.at) {
			disks = append(disks, r.key.Disk)
		}
	}
	return disks
}

// crowded counts the replicas that have a better store. After spread, only a lack of space keeps them from it.
func (l *layout) crowded() (n int) {
	for _, r := range l.replicas {
		if len(l.betterStores(r)) > 0 {
			n++
		}
	}
	return n
}

// balance moves whole families to stores that are emptier or have far more free space.
func (l *layout) balance() (changed bool) {
	for _, group := range l.groups() {
		candidates := slices.DeleteFunc(slices.Clone(l.stores), func(s *loadedStore) bool {
			objects := func(r *placedReplica) bool {
				return r.balanced >= len(l.stores) || !l.allows(r, s) || l.crowding(r, s).Compare(l.crowding(r, r.at)) > 0
			}
			return s == group[0].at || !worthMoving(group, s) || !s.fits(group...) || slices.ContainsFunc(group, objects)
		})
		if len(candidates) == 0 {
			continue
		}
		best := l.best(group[0], candidates)
		for _, r := range group {
			r.place(best)
			r.balanced++
		}
		changed = true
	}
	return changed
}

// worthMoving reports whether a group of replicas is better off in another store. Free space comes first: the target must
// keep at least half as much as the source gets, and with twice as much it relieves any source that is over half full.
// In between, as for stores on one file system, the loads must differ by 1.5 times the group's size.
func worthMoving(group []*placedReplica, to *loadedStore) bool {
	from, size := group[0].at, totalSize(group)
	lessLoaded := 2*(from.load-to.load) >= 3*size
	if size == 0 || to.Capacity.Total == 0 {
		return size > 0 && lessLoaded
	}
	inTarget := to.room() - to.spaceFor(group...)
	if from.Capacity.Total == 0 {
		return lessLoaded && inTarget >= to.Capacity.Total/2
	}
	inSource := from.room() + from.leaving
	overHalfFull := inSource < from.Capacity.Total/2
	for _, r := range group {
		inSource += r.frees
	}
	return lessLoaded && inTarget >= inSource/2 || overHalfFull && inTarget/2 >= inSource
}

// groups returns the replicas by family and store, the largest group first.
func (l *layout) groups() (groups [][]*placedReplica) {
	type groupKey struct {
		family family
		at     *loadedStore
	}
	index := map[groupKey]int{}
	for _, r := range l.replicas {
		key := groupKey{r.family, r.at}
		if _, known := index[key]; !known {
			index[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], r)
	}
	slices.SortStableFunc(groups, func(a, b []*placedReplica) int { return cmp.Compare(totalSize(b), totalSize(a)) })
	return groups
}

func totalSize(group []*placedReplica) (size int64) {
	for _, r := range group {
		size += r.size
	}
	return size
}
