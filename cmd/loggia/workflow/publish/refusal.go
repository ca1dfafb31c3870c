package publish

import (
	"context"
	"errors"
	"slices"

	"loggia/api/v1"
	"loggia/gallery"
)

// refused reports whether the cluster rejected a write by one of its rules, so that resuming would not help.
func refused(err error) bool {
	return slices.ContainsFunc([]gallery.Kind{gallery.ErrQuota, gallery.ErrLocked, gallery.ErrNotAllowed, gallery.ErrInvalid,
		gallery.ErrConflict, gallery.ErrImmutable, gallery.ErrPrecondition, gallery.ErrNoGroup, gallery.ErrDeleting,
	}, func(kind gallery.Kind) bool { return errors.Is(err, kind) })
}

// checkPlacement asks the cluster whether it would place a version's replicas. Opening an upload checks only its own region.
func (p Publisher) checkPlacement(ctx context.Context, v v1.Version, upload v1.UploadRequest) error {
	if v.App != nil { // an estimate cannot describe an application
		return nil
	}
	if upload.Location == "" && len(v.TargetRegions) == 1 && v.TargetRegions[0] == (v1.TargetRegion{Name: v.Location}) {
		return nil
	}
	_, err := p.Client.Estimate(ctx, v.Gallery, v.Image, v.Name,
		v1.EstimateRequest{Location: v.Location, VersionPatch: v1.VersionPatch{TargetRegions: &v.TargetRegions}})
	if !refused(err) { // older nodes lack the route, and the write is checked anyway
		return nil
	}
	return err
}

// discardIfRefused frees the data of the uploads of a write that was refused.
func (p Publisher) discardIfRefused(ctx context.Context, err error, uploads ...string) {
	for _, id := range uploads {
		if id != "" && refused(err) {
			_ = p.Client.AbandonUpload(ctx, id) // it may never have been opened; otherwise it expires
		}
	}
}

// otherThan returns the region, or "" if it is the connected node's region.
func otherThan(connected, region string) string {
	if string(gallery.NormalizeRegion(region)) == connected {
		return ""
	}
	return region
}
