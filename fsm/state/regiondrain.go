package state

import (
	"slices"

	"loggia/gallery"
)

// CompleteOutside reports whether one of a version's target regions other than the given one has a healthy replica of each disk.
func (v *View) CompleteOutside(row *gallery.ImageVersion, region gallery.RegionName) bool {
	return len(row.Imports) == 0 && slices.ContainsFunc(row.Publishing.TargetRegions, func(t gallery.TargetRegion) bool {
		return t.Region != region && !slices.ContainsFunc(row.Disks, func(d gallery.VersionDisk) bool {
			return !slices.ContainsFunc(v.ReplicasOfDisk(d.Disk), func(r *gallery.Replica) bool {
				return r.Key.Region == t.Region && r.State == gallery.ReplicaCompleted && r.Reason != gallery.ReasonDamaged && v.Readable(r)
			})
		})
	})
}

// DrainStep is what draining a region does next to a version.
type DrainStep int

// The steps of a drain.
const (
	DrainDone        DrainStep = iota // the version does not target the region
	DrainImporting                    // wait until its import succeeds or it is deleted
	DrainAddTarget                    // add the destination, since the version has no other region
	DrainReplicating                  // wait until another region has the version
	DrainDropTarget
)

// NextDrainStep returns what draining a region does next to a version.
func (v *View) NextDrainStep(row *gallery.ImageVersion, region gallery.RegionName) DrainStep {
	other := func(t gallery.TargetRegion) bool { return t.Region != region && v.Region(t.Region) != nil }
	switch _, targeted := row.Publishing.Target(region); {
	case !targeted:
		return DrainDone
	case len(row.Imports) > 0:
		return DrainImporting
	case !slices.ContainsFunc(row.Publishing.TargetRegions, other):
		return DrainAddTarget
	case v.CompleteOutside(row, region):
		return DrainDropTarget
	}
	return DrainReplicating
}
