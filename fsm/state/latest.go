package state

import (
	"slices"

	"loggia/gallery"
)

// SkippedByLatest reports whether "latest" names a version only where no other can serve, because its rollout has failed.
func (v *View) SkippedByLatest(ref gallery.VersionRef) bool {
	return v.RolloutOutcome(ref).SkippedByLatest
}

// CompareAsLatest is positive if "latest" prefers a to b in a region that can serve both and excludes neither.
func (v *View) CompareAsLatest(a, b *gallery.ImageVersion) int {
	switch skipsA, skipsB := v.SkippedByLatest(a.Ref), v.SkippedByLatest(b.Ref); {
	case skipsA == skipsB:
		return a.Ref.Version.Compare(b.Ref.Version)
	case skipsA:
		return -1
	}
	return 1
}

// LatestCandidates returns the versions of a definition that a region does not exclude, in the order in which "latest"
// prefers them. The region need not have them, and they may be withheld.
func (v *View) LatestCandidates(image gallery.ImageRef, region gallery.RegionName) []*gallery.ImageVersion {
	var preferred, skipped []*gallery.ImageVersion
	for _, row := range slices.Backward(v.Versions(image)) {
		switch {
		case row.Publishing.ExcludedFromLatest(region):
		case v.SkippedByLatest(row.Ref):
			skipped = append(skipped, row)
		default:
			preferred = append(preferred, row)
		}
	}
	return append(preferred, skipped...)
}

// ExcludedInEffect reports whether "latest" passes over a version in a region, by its flags or after a failed rollout.
// It is for readers that know only the flag, such as catalogs and the consumers of a shared gallery.
func (v *View) ExcludedInEffect(row *gallery.ImageVersion, region gallery.RegionName, audience Audience) bool {
	return row.Publishing.ExcludedFromLatest(region) ||
		v.SkippedByLatest(row.Ref) && !isVersion(v.latest(row.Ref.ImageRef, region, audience, nil), row.Ref.Version)
}

// latest returns the first candidate, other than except, that a region can serve. It follows the order of
// LatestCandidates, but reads no further than it has to.
func (v *View) latest(image gallery.ImageRef, region gallery.RegionName, audience Audience,
	except *gallery.ImageVersion) *gallery.ImageVersion {
	var lastResort *gallery.ImageVersion
	for next := range v.iterate(versions.name, "id", imageKey(image), true) {
		row := next.(*gallery.ImageVersion)
		eligible := func(t gallery.TargetRegion) bool {
			return (region == "" || t.Region == region) && !row.Publishing.ExcludedFromLatest(t.Region) &&
				v.servable(row, t.Region, audience)
		}
		switch {
		case row == except || !slices.ContainsFunc(row.Publishing.TargetRegions, eligible) || v.Withheld(row.Ref, audience) != nil:
		case !v.SkippedByLatest(row.Ref):
			return row
		case lastResort == nil:
			lastResort = row
		}
	}
	return lastResort
}
