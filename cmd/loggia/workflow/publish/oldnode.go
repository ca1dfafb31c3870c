package publish

import (
	"cmp"
	"slices"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/remedy"
)

// This file stands in for the plan of a node that runs release 0.11.0 or earlier, which knows only the image's defaults.

// planFromDefaults completes a version as such a node would.
func planFromDefaults(v v1.Version, image v1.Image, connected string) v1.VersionPlan {
	plan := v1.VersionPlan{Location: v.Location, TargetRegions: v.TargetRegions, EncryptionSet: v.EncryptionSet}
	if plan.EncryptionSet == "" && image.DefaultEncryptionSet != nil {
		plan.EncryptionSet = *image.DefaultEncryptionSet
	}
	if len(plan.TargetRegions) == 0 && len(image.DefaultRegions) > 0 {
		plan.TargetRegions = slices.Clone(image.DefaultRegions)
		listed := targetIn(v1.Version{TargetRegions: plan.TargetRegions}, connected)
		plan.Location = cmp.Or(string(gallery.NormalizeRegion(v.Location)), listed.Name, plan.TargetRegions[0].Name)
		if targetIn(v1.Version{TargetRegions: plan.TargetRegions}, plan.Location).Name == "" {
			plan.TargetRegions = append(plan.TargetRegions, v1.TargetRegion{Name: plan.Location})
		}
	}
	plan.Location = cmp.Or(plan.Location, connected)
	if len(plan.TargetRegions) == 0 {
		plan.TargetRegions = []v1.TargetRegion{{Name: plan.Location}}
	}
	return plan
}

// checkNoSetToInherit refuses the unencrypted version v if a current node might have given it an encryption set. others
// are the image's versions in ascending order.
func checkNoSetToInherit(v v1.Version, others []v1.Version) error {
	for _, other := range slices.Backward(others) {
		if other.Encrypted {
			return refusal(gallery.ErrNotAllowed, v, "%s is encrypted, and the node's release cannot pass its encryption set on, "+
				"so nothing was sent; upgrade all nodes, add %s, or store the version in plain text with %s",
				other.Name, remedy.EncryptionSet, remedy.NoDefaults)
		}
		if len(other.LatestIn) > 0 {
			break
		}
	}
	return nil
}
