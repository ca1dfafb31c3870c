package service

import (
	"fmt"
	"slices"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/diskspace"
	"loggia/internal/printable"
)

func regionWarning(code string, region gallery.RegionName, format string, args ...any) v1.Warning {
	return v1.Warning{Code: code, Regions: []string{string(region)}, Message: fmt.Sprintf(format, args...)}
}

// requestedSlots returns the slots that a version requests in a region, by the class of their stores. row may be nil.
func requestedSlots(row *gallery.ImageVersion, region gallery.RegionName, class gallery.StoreClass) (slots []int) {
	if row == nil {
		return nil
	}
	target, targeted := row.Publishing.Target(region)
	for _, set := range target.ReplicaSets() {
		if targeted && (set.StorageClass == gallery.PremiumLRS) == (class == gallery.ClassPremium) {
			slots = append(slots, gallery.SlotNumbers(set.StorageClass, set.ReplicaCount)...)
		}
	}
	return slots
}

var storeClasses = []gallery.StoreClass{gallery.ClassStandard, gallery.ClassPremium}

func storesOfClass(v *state.View, region gallery.RegionName, class gallery.StoreClass) []*gallery.Store {
	return slices.DeleteFunc(v.Stores(region), func(s *gallery.Store) bool { return s.Class != class || s.Draining })
}

// PlacementWarnings describes the replicas that a write adds and that will share a store, or wait for a paused region.
// old is nil for a new version.
func PlacementWarnings(v *state.View, row, old *gallery.ImageVersion) (out []v1.Warning) {
	for _, t := range row.Publishing.TargetRegions {
		grows := false
		for _, class := range storeClasses {
			slots := requestedSlots(row, t.Region, class)
			if len(slots) <= len(requestedSlots(old, t.Region, class)) {
				continue
			}
			grows = true
			if stores := storesUsed(v, row, t.Region, class, slots); stores > 0 && stores < len(slots) {
				out = append(out, regionWarning(v1.WarningSharedStore, t.Region,
					"%s keeps %d copies in %s; copies that share a store take space and add no throughput (see loggia advise)",
					t.Region, len(slots), printable.Count(stores, "store")))
			}
		}
		if region := v.Region(t.Region); grows && region != nil && region.Paused != nil {
			out = append(out, regionWarning(v1.WarningRegionPaused, t.Region,
				"%s is paused, and receives nothing until an operator runs loggia resume --region %[1]s", t.Region))
		}
	}
	return out
}

// storesUsed returns how many stores hold some slots of a version's first disk. A slot without a store is assumed to get
// an unused one while there is any.
func storesUsed(v *state.View, row *gallery.ImageVersion, region gallery.RegionName, class gallery.StoreClass, slots []int) int {
	used := len(slots)
	seen := map[gallery.StoreID]bool{}
	for _, d := range row.Disks[:min(1, len(row.Disks))] {
		for _, slot := range slots {
			r := v.Replica(gallery.ReplicaKey{Disk: d.Disk, Region: region, Slot: slot})
			if r == nil || r.Store == "" {
				continue
			}
			if seen[r.Store] {
				used--
			}
			seen[r.Store] = true
		}
	}
	return min(used, len(storesOfClass(v, region, class)))
}

// usableSpace returns what each store that could receive a replica can still take. known is false if one cannot tell.
func usableSpace(stores []*gallery.Store) (usable []int64, known bool) {
	anyServed := slices.ContainsFunc(stores, (*gallery.Store).AcceptsReplicas)
	for _, s := range stores {
		switch {
		case s.State == gallery.StoreFull, anyServed && !s.AcceptsReplicas():
			usable = append(usable, 0)
		case s.Capacity.Total == 0:
			return nil, false
		default:
			usable = append(usable, s.Capacity.Usable())
		}
	}
	return usable, len(usable) > 0
}

// estimateSpace compares the missing replicas of a region with the last reports of its stores. e.Bytes must be set.
func estimateSpace(v *state.View, row *gallery.ImageVersion, e *v1.RegionEstimate) (warnings []v1.Warning) {
	region := gallery.RegionName(e.Region)
	var free, most int64
	allKnown, tight := true, false
	for _, class := range storeClasses {
		slots := requestedSlots(row, region, class)
		if len(slots) == 0 && e.Upload && class == gallery.ClassStandard {
			slots = []int{gallery.FirstSlot(class)}
		}
		if len(slots) == 0 {
			continue
		}
		likely := missingReplicas(v, row, e, slots, (*gallery.Disk).CompressedSize)
		largest := missingReplicas(v, row, e, slots, (*gallery.Disk).MaxTransfer)
		e.SpaceNeeded += sumBytes(likely)
		most += sumBytes(largest)

		usable, known := usableSpace(storesOfClass(v, region, class))
		free += sumBytes(usable)
		allKnown = allKnown && known
		e.NoSpace = e.NoSpace || known && !fitInto(usable, likely)
		tight = tight || known && !fitInto(usable, largest)
	}
	if allKnown && e.SpaceNeeded > 0 {
		e.SpaceFree = &free
	}
	switch {
	case e.NoSpace:
		return []v1.Warning{regionWarning(v1.WarningNoSpace, region,
			"%s does not fit into the stores of %s: it needs about %s, and they have %s free in all; add space or delete versions",
			row.Ref, region, printable.Size(diskspace.WithOverhead(e.SpaceNeeded)), printable.Size(free))}
	case tight && len(e.Bases) == 0:
		return []v1.Warning{regionWarning(v1.WarningNoSpace, region,
			"%s may not fit into the stores of %s: its data is scattered over earlier builds, so it needs up to %s, "+
				"and they have %s free in all", row.Ref, region, printable.Size(diskspace.WithOverhead(most)), printable.Size(free))}
	}
	return nil
}

func sumBytes(sizes []int64) (sum int64) {
	for _, size := range sizes {
		sum += size
	}
	return sum
}

// missingReplicas estimates the space for each incomplete replica in some slots, given the size of a whole disk. The
// disks that the region lacks divide e.Bytes.
func missingReplicas(v *state.View, row *gallery.ImageVersion, e *v1.RegionEstimate, slots []int,
	sizeOf func(*gallery.Disk) int64) (sizes []int64) {
	if len(row.Disks) == 0 {
		return slices.Repeat([]int64{e.Bytes}, len(slots))
	}
	region := gallery.RegionName(e.Region)
	part := 1.0
	if whole, _ := missingBytes(v, row, region); whole > 0 {
		part = float64(e.Bytes) / float64(whole)
	}
	for _, d := range row.Disks {
		for _, slot := range slots {
			r := v.Replica(gallery.ReplicaKey{Disk: d.Disk, Region: region, Slot: slot})
			if disk := v.Disk(d.Disk); disk != nil && (r == nil || !r.Whole()) {
				sizes = append(sizes, int64(part*float64(sizeOf(disk))))
			}
		}
	}
	return sizes
}

// fitInto reports whether each size finds a store, if the largest always goes to the emptiest. It adds the overhead that
// a node's check adds, and sorts sizes.
func fitInto(usable, sizes []int64) bool {
	usable = slices.Clone(usable)
	slices.Sort(sizes)
	for _, size := range slices.Backward(sizes) {
		usable[slices.Index(usable, slices.Max(usable))] -= diskspace.WithOverhead(size)
	}
	return slices.Min(usable) >= 0
}

// lockWarnings names a lock that would refuse a change of a version. old is nil for a new version.
func lockWarnings(v *state.View, old *gallery.ImageVersion) []v1.Warning {
	if old == nil {
		return nil
	}
	locks := v.BlockingLocks(old.Scope(), false)
	if len(locks) == 0 {
		return nil
	}
	message := fmt.Sprintf("lock %q (%s) blocks this change", locks[0].Name, locks[0].Level)
	return []v1.Warning{{Code: v1.WarningLocked, Regions: []string{}, Message: message}}
}
