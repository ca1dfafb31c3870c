package download

import (
	"io"

	"loggia/gallery"
)

func errNotGranted() error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Op: "open SAS URL", Message: "the URL is invalid, expired or revoked"}
}

// untilRevoked makes reads fail once the access is revoked or its snapshot is deleted. Expiry alone does not
// stop a download that has started.
func (l Links) untilRevoked(content io.ReaderAt, opened *gallery.Snapshot, access gallery.AccessID) io.ReaderAt {
	return &revocable{content: content, links: l, opened: opened, access: access}
}

type revocable struct {
	content io.ReaderAt
	links   Links
	opened  *gallery.Snapshot // as it was when the download started
	access  gallery.AccessID
}

func (r *revocable) ReadAt(p []byte, off int64) (int, error) {
	current, now := r.links.Reader.o.State().Snapshot(r.opened.Ref), r.links.Now()
	// A new grant also drops expired URLs from the list, but only a revocation leaves it empty.
	if current == nil || len(current.Access) == 0 || r.opened.Granted(r.access, now) && !current.Granted(r.access, now) {
		return 0, errNotGranted()
	}
	return r.content.ReadAt(p, off)
}
