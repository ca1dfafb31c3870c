package versioncmd

import (
	"context"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
)

// alignRegionalFlags completes a change of --exclude-from-latest, whose result is v, if a region still contradicts it.
// The leader then runs release 0.11.0 or earlier, which can set the flag of a region but not clear it.
func alignRegionalFlags(ctx context.Context, cl *client.Client, v v1.Version) (v1.Version, error) {
	targets := slices.Clone(v.TargetRegions)
	aligned := true
	for i, t := range targets {
		if v.ExcludedIn(t.Name) != v.ExcludeFromLatest {
			targets[i].ExcludeFromLatest = &v.ExcludeFromLatest
			aligned = false
		}
	}
	if aligned {
		return v, nil
	}
	return cl.PatchVersion(ctx, v.Gallery, v.Image, v.Name, v1.VersionPatch{TargetRegions: &targets}, client.Precondition{IfMatch: v.ETag})
}
