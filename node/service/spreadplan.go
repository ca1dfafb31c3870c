package service

import (
	"cmp"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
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
	families map[family]int // the number of its replicas in each
}

// family identifies replicas that share data if they are in one store: the same slot of one image's versions.
type family struct {
	image string // or the disk, if no version has it
	slot  int
}

type placedReplica struct {
	key     gallery.ReplicaKey
	family  family
	size    int64
	alone   int64 // the most bytes that it takes in a store without its family
	added   int64 // the bytes that it takes beside others of its family
	movable bool
	from    *loadedStore // has its data; nil if none has yet
	at      *loadedStore
	charged int64 // its part of at.incoming
}

func readLayout(v *state.View, region gallery.RegionName) *layout {
	l := &layout{byDisk: map[gallery.DiskID][]*placedReplica{}}
	byID := map[gallery.StoreID]*loadedStore{}
	for _, s := range v.Stores(region) {
		byID[s.ID] = &loadedStore{Store: s, families: map[family]int{}}
		l.stores = append(l.stores, byID[s.ID])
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
		if users := v.VersionsOfDisk(disk.ID); len(users) > 0 {
			r.family.image = string(users[0].Ref.Subscription) + "/" + users[0].Ref.ImageRef.String()
		}
		if row.Whole() {
			fault, _ := v.ReplicaFault(row)
			r.from = at
			r.added = min(r.added, row.Stored)
			r.movable = fault == "" && v.Referred(disk.ID)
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
	return s.Capacity.Fits(s.incoming + s.spaceFor(group...))
}

// spread changes the layout, and returns the replicas that must move. It separates the replicas of each disk, and then
// evens out the stores with whole families. Each step improves the first goal, or the second at no cost to the first,
// so the loop ends.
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
	return r.movable && suitable && !slices.ContainsFunc(l.byDisk[r.key.Disk], sameZone)
}

// crowding rates a store for a replica by the disk's other replicas: first by those in the store, then in its zone.
func (l *layout) crowding(r *placedReplica, s *loadedStore) (n int) {
	for _, other := range l.byDisk[r.key.Disk] {
		if other != r && other.at == s {
			n += gallery.MaxSlot
		}
		if other != r && other.at.Zone == s.Zone {
			n++
		}
	}
	return n
}

// betterStores returns the stores in which a replica would be less crowded.
func (l *layout) betterStores(r *placedReplica) []*loadedStore {
	now := l.crowding(r, r.at)
	return slices.DeleteFunc(slices.Clone(l.stores), func(s *loadedStore) bool { return l.crowding(r, s) >= now || !l.allows(r, s) })
}

// separate moves replicas away from others of their disk, the highest slots first.
func (l *layout) separate() (changed bool) {
	for _, r := range slices.Backward(l.replicas) {
		candidates := slices.DeleteFunc(l.betterStores(r), func(s *loadedStore) bool { return !s.fits(r) })
		if len(candidates) == 0 {
			continue
		}
		r.place(slices.MinFunc(candidates, func(a, b *loadedStore) int {
			return cmp.Or(l.crowding(r, a)-l.crowding(r, b), b.families[r.family]-a.families[r.family], cmp.Compare(a.load, b.load))
		}))
		changed = true
	}
	return changed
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

// balance moves whole families to emptier stores. A move must be worth its copy: the stores must differ by 1.5 times its size.
func (l *layout) balance() (changed bool) {
	for _, group := range l.groups() {
		size := totalSize(group)
		var best *loadedStore
		for _, s := range l.stores {
			worthwhile := size > 0 && 2*(group[0].at.load-s.load) >= 3*size
			if !worthwhile || best != nil && best.load <= s.load {
				continue
			}
			objects := func(r *placedReplica) bool { return !l.allows(r, s) || l.crowding(r, s) > l.crowding(r, r.at) }
			if s.fits(group...) && !slices.ContainsFunc(group, objects) {
				best = s
			}
		}
		if best == nil {
			continue
		}
		for _, r := range group {
			r.place(best)
		}
		changed = true
	}
	return changed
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
