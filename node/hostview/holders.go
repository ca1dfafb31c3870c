package hostview

import (
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// root returns the root of a version's OS disk, or "" if the version does not exist.
func (f *Fleet) root(ref gallery.VersionRef) string {
	if row := f.view.Version(ref); row != nil {
		return state.OSRoot(f.view, row)
	}
	return ""
}

// Holders counts the hosts of all subscriptions that hold a version of an image, or any version if number is nil.
func (f *Fleet) Holders(image gallery.ImageRef, number *gallery.Version) (out v1.Holders) {
	var version, root string
	if number != nil {
		version, root = number.String(), f.root(gallery.VersionRef{ImageRef: image, Version: *number})
	}
	isCurrent := map[*gallery.HostStatus]bool{}
	for follower := range state.Followers(f.view, image) {
		r, status := follower.Report, follower.Status
		holds, current := len(r.Held()) > 0, r.Current != ""
		if number != nil {
			holds, current = r.Holds(version, root), r.CurrentVersion().Is(version, root)
		}
		n := f.name(status.Host.Subscription, r.Follow)
		if holds && n.imageExists && n.followed.Image.Fold() == image.Fold() && f.reads(f.view.Host(status.Host), n) {
			isCurrent[status] = isCurrent[status] || current
		}
	}
	for status, current := range isCurrent {
		if out.Hosts++; current {
			out.Current++
		}
		if !status.Online {
			out.Offline++
		}
	}
	return out
}
