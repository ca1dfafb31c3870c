package download

import "loggia/gallery"

func errNotGranted() error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Op: "open SAS URL", Message: "the URL is invalid, expired or revoked"}
}

// checkRevoked fails once the access or the exported version is revoked, or the snapshot is deleted. opened is the
// snapshot as it was when the download started. Expiry alone does not stop a download that has started.
func (l SASDisks) checkRevoked(opened *gallery.Snapshot, access gallery.AccessID) error {
	v := l.Files.reader.o.State()
	current, now := v.Snapshot(opened.Ref), l.Now()
	// A new grant also drops expired URLs from the list, but only a revocation leaves it empty.
	if current == nil || len(current.Access) == 0 || opened.Granted(access, now) && !current.Granted(access, now) {
		return errNotGranted()
	}
	return v.ExportWithheld(opened)
}
