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
// For a version, it also counts those that fail on it.
func (f *Fleet) Holders(image gallery.ImageRef, number *gallery.Version) (out v1.Holders) {
	var version, root string
	if number != nil {
		version, root = number.String(), f.root(gallery.VersionRef{ImageRef: image, Version: *number})
	}
	isCurrent, fails := map[*gallery.HostStatus]bool{}, map[*gallery.HostStatus]bool{}
	for follower := range state.Followers(f.view, image) {
		r, status := follower.Report, follower.Status
		host, n := f.view.Host(status.Host), f.name(status.Host.Subscription, r.Follow)
		if !n.imageExists || n.followed.Image.Fold() != image.Fold() || !f.reads(host, n) {
			continue
		}
		holds, current := len(r.Held()) > 0, r.Current != ""
		if number != nil {
			holds, current = r.Holds(version, root), r.CurrentVersion().Is(version, root)
			if e := f.evaluateName(host, status, r); e.state == v1.HostFailed && e.version == version {
				fails[status] = true
			}
		}
		if holds {
			isCurrent[status] = isCurrent[status] || current
		}
	}
	out.Failed = len(fails)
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
