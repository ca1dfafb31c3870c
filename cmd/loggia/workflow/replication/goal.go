// Package replication waits for the replicas of a version, and describes their progress.
package replication

import (
	"fmt"
	"slices"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

// Goal is the set of regions to wait for. Home and All exclude each other, and Regions.
type Goal struct {
	Home    bool
	All     bool
	Count   int
	Regions []string

	// Named are the target regions that the caller's write has named. The wait fails if the version loses one of them,
	// even one that the goal does not need. If it is empty, All stands for the regions at the start of the wait.
	Named []v1.TargetRegion

	// Default says that the user has not chosen the goal.
	Default bool
	// Optional are regions that All leaves out while they are offline or paused.
	Optional []string
}

// Inheriting returns the goal for a version that has inherited some regions. Nobody has asked for those, so the default
// goal does not wait for an outage of theirs to end.
func (g Goal) Inheriting(regions []string) Goal {
	if g.Default {
		g.Optional = regions
	}
	return g
}

// Waits reports whether the goal asks for any region.
func (g Goal) Waits() bool { return g.Home || g.All || g.Count > 0 || len(g.Regions) > 0 }

// Check refuses a goal that the version's target regions can never meet.
func (g Goal) Check(v v1.Version) error {
	if n := len(v.TargetRegions); g.Count > n {
		return clierr.Usagef("cannot wait for %d regions: %s targets only %d", g.Count, nameOf(v), n)
	}
	for _, region := range g.Regions {
		if !slices.Contains(targetNames(v.TargetRegions), string(gallery.NormalizeRegion(region))) {
			return clierr.Usagef("cannot wait for %q: it is not a target region of %s", region, nameOf(v))
		}
	}
	return nil
}

// requirement is a goal for one version, with the names of its regions.
type requirement struct {
	complete []string // must be complete
	kept     []string // must stay targets
	count    int      // so many regions must be complete
	all      bool     // regions that are added during the wait must be complete, too
	optional []string // need not be complete while they are offline or paused
	readBack bool     // no replica may be waiting for its read-back
}

func (g Goal) requirement(v v1.Version) requirement {
	r := requirement{count: max(g.Count, 1), all: g.All, readBack: !g.Home, kept: targetNames(g.Named), optional: g.Optional}
	for _, region := range g.Regions {
		r.complete = append(r.complete, string(gallery.NormalizeRegion(region)))
	}
	if g.Home {
		r.complete = []string{v.Location}
	}
	if g.All && len(g.Named) == 0 {
		r.kept = targetNames(v.TargetRegions)
	}
	r.kept = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.kept, r.complete))))
	return r
}

// checkTargets fails if a version with these target regions cannot meet the requirement.
func (r requirement) checkTargets(version string, targets []string) error {
	var problem string
	switch lost := without(r.kept, targets); {
	case len(lost) > 0:
		problem = "no longer targets " + printable.Abridge(lost, MaxRegionLines)
	case len(targets) == 0:
		problem = "has no target regions"
	case len(targets) < r.count:
		problem = fmt.Sprintf("now targets only %d of the %d awaited regions", len(targets), r.count)
	default:
		return nil
	}
	return fmt.Errorf("%w: %s %s, because another request has changed its regions; see loggia activity %[2]s",
		clierr.ErrSomeFailed, version, problem)
}

func (r requirement) met(s v1.VersionStatus) bool {
	if r.readBack && publish.ReadingBack(s) {
		return false
	}
	done := regionsIn(s, "Completed")
	settled := len(done) + len(r.leftOut(s))
	return len(without(r.complete, done)) == 0 && settled >= r.count && (!r.all || settled == len(s.Regions))
}

// leftOut returns the optional regions that are offline or paused. There are none before the cluster has the disks.
func (r requirement) leftOut(s v1.VersionStatus) (regions []v1.RegionStatus) {
	if len(s.Imports) > 0 {
		return nil
	}
	for _, region := range s.Regions {
		paused := slices.ContainsFunc(region.Replicas, func(p v1.Replica) bool { return p.Paused != nil })
		if region.State != "Completed" && (region.Offline || paused) && slices.Contains(r.optional, region.Region) {
			regions = append(regions, region)
		}
	}
	return regions
}

// failedForGood returns the regions that have failed, once no other region is worth waiting for.
func (r requirement) failedForGood(s v1.VersionStatus) []string {
	awaited := without(regionsIn(s, ""), regionsIn(s, "Completed"))
	awaited = without(awaited, regionsIn(v1.VersionStatus{Regions: r.leftOut(s)}, ""))
	if len(without(awaited, regionsIn(s, "Failed"))) > 0 {
		return nil
	}
	return awaited
}

// regionsIn returns the regions that have a state, or all regions if it is empty.
func regionsIn(s v1.VersionStatus, state string) (names []string) {
	for _, r := range s.Regions {
		if state == "" || r.State == state {
			names = append(names, r.Region)
		}
	}
	return names
}

func targetNames(targets []v1.TargetRegion) (names []string) {
	for _, t := range targets {
		names = append(names, string(gallery.NormalizeRegion(t.Name)))
	}
	return names
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

func nameOf(v v1.Version) string { return v.Gallery + "/" + v.Image + "/" + v.Name }
