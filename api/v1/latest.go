package v1

import "slices"

// ExcludedIn reports whether the version's flags exclude it from latest in a region. The region's own flag wins.
func (v Version) ExcludedIn(region string) bool {
	for _, t := range v.TargetRegions {
		if t.Name == region && t.ExcludeFromLatest != nil {
			return *t.ExcludeFromLatest
		}
	}
	return v.ExcludeFromLatest
}

// ExcludedEverywhere reports whether the version's flags exclude it from latest in all its regions.
func (v Version) ExcludedEverywhere() bool {
	if len(v.TargetRegions) == 0 {
		return v.ExcludeFromLatest
	}
	return !slices.ContainsFunc(v.TargetRegions, func(t TargetRegion) bool { return !v.ExcludedIn(t.Name) })
}
