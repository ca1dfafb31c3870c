package galleries

import (
	"cmp"
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// settleDefinition makes a provisional definition final, when the OS disk of its version v has been imported. The
// definition gets that disk's machine, unless features or other disks may depend on the present one. No definition is
// provisional before feature.ProvisionalImages.
func settleDefinition(e *apply.Entry, v *gallery.ImageVersion, m gallery.Machine) error {
	image := e.Image(v.Ref.ImageRef)
	if image == nil || !image.Provisional {
		return nil
	}
	if err := m.Validate(); err != nil {
		return err
	}

	row := *image
	hasDisks := func(other *gallery.ImageVersion) bool { return other.Ref != v.Ref && len(other.Disks) > 0 }
	used := slices.ContainsFunc(e.Versions(row.Ref), hasDisks) || len(e.DeletedVersionsOfImage(row.Ref)) > 0
	if !used && len(row.Features) == 0 {
		row.OSType = cmp.Or(m.OSType, row.OSType)
		row.HyperVGeneration = cmp.Or(m.Generation, row.HyperVGeneration)
		row.Architecture = cmp.Or(m.Architecture, row.Architecture)
	}
	row.Provisional = false
	row.ETag = e.Index()
	row.Updated = e.Now()
	state.Put(e.Tx, &row)
	return nil
}
