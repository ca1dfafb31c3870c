package download

import (
	"context"

	"loggia/api/data"
	"loggia/api/files"
	"loggia/api/resource"
	"loggia/diskformat"
	"loggia/gallery"
)

// QCOW2 is Resolve for callers that have a version's reference and no /v1 request. It checks no rights.
func (fs *Files) QCOW2(ctx context.Context, ref gallery.VersionRef, lun int, hints data.Hints) (files.Source, error) {
	ctx = resource.WithScope(ctx, resource.Scope{Subscription: ref.Subscription})
	disk := data.Version{Gallery: string(ref.Gallery), Image: string(ref.Image), Number: ref.Version.String(), LUN: lun, Hints: hints}
	return fs.Resolve(ctx, disk, string(diskformat.OutputQCOW2))
}
