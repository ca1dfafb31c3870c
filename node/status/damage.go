package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/health"
)

// maxDataFaults limits the resources that metrics name. A store outage can affect all of them.
const maxDataFaults = 500

// DataFault is a version or snapshot that has a damaged replica, or a disk without a healthy one.
type DataFault struct {
	state.DiskUser
	Unreadable bool     // some disk has no healthy replica
	damaged    []string // regions
	kept       bool     // a removed replica still has its data

	damagedStore, downStore gallery.StoreID
	withoutKey              gallery.RegionName
}

// DataFaults returns at most maxDataFaults faults, the unreadable ones first, and the number of further ones.
func DataFaults(v *state.View) (faults []DataFault, more int) {
	faults = allDataFaults(v)
	return faults[:min(len(faults), maxDataFaults)], max(0, len(faults)-maxDataFaults)
}

func allDataFaults(v *state.View) []DataFault {
	byUser := map[state.DiskUser]DataFault{}
	for _, disk := range v.Disks() {
		found := diskFault(v, disk.ID)
		if !found.Unreadable && len(found.damaged) == 0 {
			continue
		}
		for _, user := range v.DiskUsers(disk.ID) {
			f := byUser[user]
			byUser[user] = DataFault{
				DiskUser:     user,
				Unreadable:   f.Unreadable || found.Unreadable,
				damaged:      append(f.damaged, found.damaged...),
				kept:         f.kept || len(v.KeptCopiesOfDisk(disk.ID)) > 0,
				damagedStore: cmp.Or(f.damagedStore, found.damagedStore),
				downStore:    cmp.Or(f.downStore, found.downStore),
				withoutKey:   cmp.Or(f.withoutKey, found.withoutKey),
			}
		}
	}
	rank := map[bool]int{true: 0, false: 1}
	return slices.SortedFunc(maps.Values(byUser), func(a, b DataFault) int {
		return cmp.Or(rank[a.Unreadable]-rank[b.Unreadable], cmp.Compare(a.Name, b.Name), cmp.Compare(a.Subscription, b.Subscription))
	})
}

// diskFault judges the replicas of one disk. It names a store or key that is unavailable only if no replica is healthy.
func diskFault(v *state.View, disk gallery.DiskID) DataFault {
	f := DataFault{Unreadable: true}
	for _, r := range v.ReplicasOfDisk(disk) {
		switch v.Standing(r) {
		case state.Damaged, state.Remains:
			f.damaged = append(f.damaged, string(r.Key.Region))
			f.damagedStore = r.Store
		case state.Keyless:
			f.withoutKey = r.Key.Region
		case state.Unreachable:
			f.downStore = r.Store
		case state.Good, state.Retiring:
			f.Unreadable = false
		}
	}
	if !f.Unreadable {
		f.downStore = ""
		f.withoutKey = ""
	}
	return f
}

func dataProblems(v *state.View, _ time.Time) (out []v1.Problem) {
	for _, f := range allDataFaults(v) {
		p := v1.Problem{
			Subject:      f.Name,
			Subscription: string(f.Subscription),
			Region:       string(f.withoutKey),
			Detail:       "it has no readable replica",
			Advice:       "Bring back a store or key that it needs; loggia status shows what is missing.",
		}
		if subscriptionFlag(v, f.Subscription) != "" {
			p.Subject += " of " + string(f.Subscription)
		}
		if isVersion := !strings.Contains(f.Name, " "); isVersion { // other names start with their kind
			p.Resource = f.Name
		}
		if store := v.Store(cmp.Or(f.downStore, f.damagedStore)); store != nil {
			p.Store = store.Path()
		}

		if regions := slices.Compact(slices.Sorted(slices.Values(f.damaged))); len(regions) > 0 {
			p.Detail = "it is damaged in " + strings.Join(regions, ", ")
			if f.Unreadable {
				p.Detail += ", and has no healthy replica"
			}
			p.Advice = "It heals from intact copies of its data. If no store has one, publish the image again. " +
				"Run: loggia verify --region " + regions[0] + " --repair"
		}

		kind := health.DataDamaged
		if f.Unreadable {
			kind = health.DataUnreadable
		}
		if f.Unreadable && f.kept {
			p.Detail += "; the data of its removed replicas is kept"
		}
		out = append(out, kind.New(p))
	}
	return out
}
