package status

import (
	"cmp"
	"math"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
)

// RegionLink is the direction in which data flows between two regions.
type RegionLink struct{ From, To gallery.RegionName }

// LinkBacklog is what has yet to cross a link.
type LinkBacklog struct {
	Replicas int   // running or waiting, but not paused
	Bytes    int64 // an upper bound, as of the last checkpoint; deduplication and deltas may need fewer
}

// LinkBacklogs returns the backlog of each link that has one. A disk counts once for each region that lacks it, on the link
// from its last source, or else from the one that the region will try first.
func LinkBacklogs(v *state.View) map[RegionLink]LinkBacklog {
	out := map[RegionLink]LinkBacklog{}
	for _, region := range v.Regions() {
		counted := map[gallery.DiskID]bool{}
		for _, r := range v.ReplicasOfRegion(region.Name) {
			if r.Whole() || v.PauseOf(r) != nil || counted[r.Key.Disk] {
				continue
			}
			counted[r.Key.Disk] = true
			sources := CompleteReplicas(v, r.Key.Disk, region.Name)
			if len(sources) == 0 || sources[0].Key.Region == region.Name {
				continue
			}

			last := slices.IndexFunc(sources, func(s *gallery.Replica) bool { return string(s.Key.Region) == r.Source })
			link := RegionLink{From: sources[max(0, last)].Key.Region, To: region.Name}
			left := r.Progress.Left
			if disk := v.Disk(r.Key.Disk); disk != nil && r.Progress.Total == 0 {
				left = disk.CompressedSize()
			}
			out[link] = LinkBacklog{Replicas: out[link].Replicas + 1, Bytes: out[link].Bytes + left}
		}
	}
	return out
}

// CompleteReplicas returns the complete replicas of a disk in the order in which a region prefers them as sources: its own,
// then by link cost, then the newest.
func CompleteReplicas(v *state.View, disk gallery.DiskID, to gallery.RegionName) []*gallery.Replica {
	rows := slices.DeleteFunc(v.ReplicasOfDisk(disk), func(r *gallery.Replica) bool { return !r.Whole() })
	if len(rows) < 2 {
		return rows
	}
	costs := make(map[gallery.RegionName]int64, len(rows))
	for _, r := range rows {
		costs[r.Key.Region] = math.MaxInt64
		if d := v.Distance(gallery.PairOf(to, r.Key.Region)); d != nil {
			costs[r.Key.Region] = int64(d.Distance)
		}
	}
	costs[to] = -1
	slices.SortStableFunc(rows, func(a, b *gallery.Replica) int {
		return cmp.Or(cmp.Compare(costs[a.Key.Region], costs[b.Key.Region]), b.Finished.Compare(a.Finished))
	})
	return rows
}
