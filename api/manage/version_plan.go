package manage

import (
	"net/http"

	"loggia/api/resource"
	"loggia/api/v1"
)

// PlanVersion serves POST .../{v}/plan.
func (h *Handler) PlanVersion(r *http.Request, in v1.VersionPlanRequest) (out v1.VersionPlan, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	named := v1.Version{
		Location:      in.Location,
		TargetRegions: in.TargetRegions,
		ReplicaCount:  in.ReplicaCount,
		StorageClass:  in.StorageClass,
		EncryptionSet: in.EncryptionSet,
	}
	write := resource.Write{UseDefaults: !in.IgnoreDefaults, Inherit: true}
	plan, err := h.s.Galleries.PlanVersion(r.Context(), ref, write, with(replaceVersion, named))
	if err != nil {
		return out, err
	}
	version := toVersion(resource.Version{ImageVersion: plan.ImageVersion})
	return v1.VersionPlan{
		Location:       version.Location,
		TargetRegions:  version.TargetRegions,
		EncryptionSet:  version.EncryptionSet,
		RegionsFrom:    plan.RegionsFrom,
		EncryptionFrom: plan.EncryptionFrom,
		Warnings:       plan.Warnings,
	}, nil
}
