package state

import (
	"slices"
	"sync"

	"loggia/gallery"
)

// ServedIn returns a function that lists which of the given regions may have served a version: those that it targets,
// that hold one of its disks, or that it used to target. The last case matters because a partitioned region does not
// learn that it is no longer a target.
func ServedIn(v *View, regions []gallery.RegionName) func(*gallery.ImageVersion) []gallery.RegionName {
	type stay struct {
		version gallery.VersionRef
		created int64
		region  gallery.RegionName
	}
	former := sync.OnceValue(func() map[stay]bool {
		stays := map[stay]bool{}
		for next := range v.iterate(usageRecords.name, "id", nil, false) {
			record := next.(*gallery.UsageRecord)
			for _, set := range record.Sets {
				if slices.Contains(regions, set.Region) {
					stays[stay{record.Version, record.Created.UnixNano(), set.Region}] = true
				}
			}
		}
		return stays
	})
	return func(row *gallery.ImageVersion) (served []gallery.RegionName) {
		for _, region := range regions {
			holds := func(d gallery.VersionDisk) bool {
				return slices.ContainsFunc(v.ReplicasOfDisk(d.Disk), func(r *gallery.Replica) bool { return r.Key.Region == region })
			}
			_, targeted := row.Publishing.Target(region)
			if targeted || slices.ContainsFunc(row.Disks, holds) || former()[stay{row.Ref, row.Created.UnixNano(), region}] {
				served = append(served, region)
			}
		}
		return served
	}
}
