package uploads

import (
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// CheckImport checks that the source of an import exists, if it is a disk in this cluster.
func CheckImport(view *state.View, i *gallery.Import, kind gallery.ContentKind, field string) error {
	if i.Source == "" {
		return nil
	}
	if d := view.Disk(i.Source); d == nil || d.Kind != kind {
		return apply.Invalid("", field, "no such source")
	}
	return nil
}

// UntriedImport returns a copy of an import without the failure of an earlier attempt.
func UntriedImport(i *gallery.Import) *gallery.Import {
	c := *i
	c.Reason = ""
	c.Message = ""
	return &c
}

// RetriesImport reports whether given is a retry of the failed import old: the same source with a new id.
func RetriesImport(old, given *gallery.Import) bool {
	return old != nil && given != nil && old.Failed() && given.ID != old.ID && given.Same(old)
}

// ImportedDisk returns the disk of a completed upload, after checking that it has the domain, region and kind that an
// import needs.
func ImportedDisk(view *state.View, id gallery.UploadID, domain gallery.Domain, at gallery.RegionName,
	kind gallery.ContentKind) (*gallery.Disk, error) {
	u := view.Upload(id)
	if u == nil {
		return nil, apply.NotFound("upload", id)
	}
	if u.State != gallery.UploadCompleted {
		return nil, apply.Fail(gallery.ErrConflict, string(id), "the upload is %s", u.State)
	}
	d := view.Disk(u.Disk)
	if d == nil || d.Domain != domain || d.Kind != kind || u.Region != at {
		return nil, apply.Invalid(string(id), "upload", "it did not produce a matching %s in region %q", kind, at)
	}
	return d, nil
}

func StaleImport(resource string, id gallery.ImportID) error {
	return apply.Fail(gallery.ErrStaleClaim, resource, "import %s is not running", id)
}

// DiscardImports frees the data of the unfinished imports of a resource that is deleted. It spares the uploads of the
// disks in keep.
func DiscardImports(tx *state.Tx, sub gallery.SubscriptionID, id string, keep ...gallery.VersionDisk) {
	if !apply.Knows(tx.View, feature.UploadAdmission) {
		return
	}
	for _, u := range tx.UnusedUploads(sub) {
		kept := slices.ContainsFunc(keep, func(d gallery.VersionDisk) bool { return d.Disk == u.Disk })
		if !kept && gallery.FoldScope(u.Target) == gallery.FoldScope(id) {
			discardUpload(tx, u)
		}
	}
}
