package azure

import (
	"net/http"
	"slices"

	"loggia/api/audit"
	"loggia/gallery"
)

const sourceReplacedWarning = "The source now has different contents. The version already existed and keeps its original disks. " +
	"Create a new version to publish the new contents."

// sourceReplaced reports whether a PUT names an existing version whose source has been replaced under the same id.
// A source that is gone, or that the caller may not read, does not count.
func (h *handler) sourceReplaced(r *request, a artifact) bool {
	if r.Method != http.MethodPut {
		return false
	}
	stored, err := h.loadVersion(r, a)
	now := gallery.ImageVersion{Ref: stored.Ref, Location: stored.Location}
	probe := *r
	ctx, _ := audit.WithSources(r.Context()) // nothing is copied, so nothing is logged
	probe.Request = r.WithContext(ctx)
	if err != nil || h.sources(&probe, a, kept(stored.Wire), &now) != nil {
		return false
	}
	for _, i := range now.Imports {
		now.Disks = append(now.Disks, gallery.VersionDisk{LUN: i.LUN, Disk: i.Source})
	}
	return slices.ContainsFunc(now.Disks, func(d gallery.VersionDisk) bool {
		return h.o.Services.Galleries.SourceReplaced(r.Context(), &stored.ImageVersion, d.LUN, d.Disk)
	})
}
