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
	if machineMayChange(e, image, v.Ref) {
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

// machineMayChange reports whether a definition is provisional, and nothing but the version except depends on its machine.
func machineMayChange(e *apply.Entry, image *gallery.Image, except gallery.VersionRef) bool {
	hasDisks := func(v *gallery.ImageVersion) bool { return v.Ref != except && len(v.Disks) > 0 }
	return image.Provisional && len(image.Features) == 0 &&
		!slices.ContainsFunc(e.Versions(image.Ref), hasDisks) && len(e.DeletedVersionsOfImage(image.Ref)) == 0
}

// checkImageUpdate checks the immutable fields of a definition. A write may choose the machine of a provisional one.
func checkImageUpdate(e *apply.Entry, row, old *gallery.Image) error {
	before := *old
	if machineMayChange(e, old, gallery.VersionRef{}) {
		before.OSType = row.OSType
		before.HyperVGeneration = row.HyperVGeneration
		before.Architecture = row.Architecture
	}
	return row.CheckUpdate(&before)
}
