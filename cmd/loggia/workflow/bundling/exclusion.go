package bundling

import (
	"context"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
)

// excludedFromLatest returns the one flag that stands for a version's flags in a bundle, which knows no regions. If the
// regions differ, the connected node's decides, since that is where latest was resolved.
func excludedFromLatest(ctx context.Context, cl *client.Client, v v1.Version) (bool, error) {
	if v.ExcludedEverywhere() || v.SkippedByLatest && len(v.LatestIn) == 0 {
		return true, nil
	}
	if !slices.ContainsFunc(v.TargetRegions, func(t v1.TargetRegion) bool { return v.ExcludedIn(t.Name) }) {
		return false, nil
	}
	me, err := cl.Me(ctx)
	included := func(t v1.TargetRegion) bool { return t.Name == me.Region && !v.ExcludedIn(t.Name) }
	return !slices.ContainsFunc(v.TargetRegions, included), err
}
