package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// maxDataFaults limits the resources that problems and metrics name. A store outage can affect all of them.
const maxDataFaults = 500

// DataFault is a version or snapshot that has a damaged replica, or a disk without a healthy one.
type DataFault struct {
	state.DiskUser
	Unreadable bool     // some disk has no healthy replica
	damaged    []string // regions
	kept       bool     // a removed replica still has its data
}

// DataFaults returns at most maxDataFaults faults, the unreadable ones first, and the number of further ones.
func DataFaults(v *state.View) (faults []DataFault, more int) {
	byUser := map[state.DiskUser]DataFault{}
	for _, disk := range v.Disks() {
		var damaged []string
		healthy := false
		for _, r := range v.ReplicasOfDisk(disk.ID) {
			if reason, _ := v.ReplicaFault(r); r.Damaged() {
				damaged = append(damaged, string(r.Key.Region))
			} else if r.Whole() && reason == "" {
				healthy = true
			}
		}
		if healthy && len(damaged) == 0 {
			continue
		}
		for _, user := range state.Custody(v).Users(disk.ID) {
			f := byUser[user]
			byUser[user] = DataFault{user, f.Unreadable || !healthy, append(f.damaged, damaged...),
				f.kept || len(state.Custody(v).KeptOfDisk(disk.ID)) > 0}
		}
	}
	rank := map[bool]int{true: 0, false: 1}
	faults = slices.SortedFunc(maps.Values(byUser), func(a, b DataFault) int {
		return cmp.Or(rank[a.Unreadable]-rank[b.Unreadable], cmp.Compare(a.Name, b.Name), cmp.Compare(a.Subscription, b.Subscription))
	})
	return faults[:min(len(faults), maxDataFaults)], max(0, len(faults)-maxDataFaults)
}

func dataProblems(v *state.View, _ time.Time) (out []v1.Problem) {
	faults, more := DataFaults(v)
	for _, f := range faults {
		p := v1.Problem{Severity: v1.SeverityWarning, Check: "data", Subject: f.Name, Detail: "it has no readable replica",
			Advice: "Bring back a store or key that it needs; loggia status shows what is missing."}
		if subscriptionFlag(v, f.Subscription) != "" {
			p.Subject += " of " + string(f.Subscription)
		}
		if regions := slices.Compact(slices.Sorted(slices.Values(f.damaged))); len(regions) > 0 {
			p.Detail = "it is damaged in " + strings.Join(regions, ", ")
			if f.Unreadable {
				p.Detail += ", and has no healthy replica"
			}
			p.Advice = "It heals from intact copies of its data. If no store has one, publish the image again. " +
				"Run: loggia verify --region " + regions[0] + " --repair"
		}
		if f.Unreadable {
			p.Severity = v1.SeverityFailed
		}
		if f.Unreadable && f.kept {
			p.Detail += "; the data of its removed replicas is kept"
		}
		out = append(out, p)
	}
	if more > 0 {
		out = append(out, v1.Problem{Severity: v1.SeverityWarning, Check: "data", Subject: "cluster",
			Detail: fmt.Sprintf("%d more versions and snapshots are damaged or have no readable replica", more),
			Advice: "To list the versions, run: loggia status --state " + string(gallery.AggregatedFailed)})
	}
	return out
}
