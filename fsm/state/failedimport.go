package state

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

// ReplaceableImport reports whether a version is only what a failed import has left, and the cluster can replace it in
// one write. row may be nil.
func (v *View) ReplaceableImport(row *gallery.ImageVersion) bool {
	failed := row != nil && row.ImportFailed() && len(row.Disks) == 0
	return failed && v.Cluster() != nil && v.Cluster().Version >= feature.ReplacedImports
}
