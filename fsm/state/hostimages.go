package state

import (
	"iter"
	"slices"
	"strings"

	"loggia/gallery"
)

// OSRoot returns the root of a version's OS disk as hosts report it, or "".
func (v *View) OSRoot(row *gallery.ImageVersion) string {
	for _, d := range row.Disks {
		if disk := v.Disk(d.Disk); d.LUN == gallery.LUNOS && disk != nil {
			return disk.Root.String()
		}
	}
	return ""
}

// Follower is a host's report on one name of an image.
type Follower struct {
	Status *gallery.HostStatus
	Report *gallery.HostImage
}

// Followers yields the reports that name an image, from its own subscription and through its shared name. Any host can
// claim to follow any image, so check each report against its host's scope.
func (v *View) Followers(image gallery.ImageRef) iter.Seq[Follower] {
	return func(yield func(Follower) bool) {
		g := v.Gallery(image.GalleryRef)
		if g == nil || image.Kind != gallery.ArtifactImage {
			return
		}
		names := []string{string(g.Ref.Gallery)}
		if name, shared := g.SharedName(); shared {
			names = append(names, name.String())
		}
		for _, name := range names {
			for next := range v.iterate(hostStatuses.name, "follows", followedKey(image.Subscription, name, image.Image), false) {
				status := next.(*gallery.HostStatus)
				for i := range status.Images {
					g, definition, _ := gallery.SplitFollow(status.Images[i].Follow)
					matches := strings.EqualFold(g, name) && strings.EqualFold(string(definition), string(image.Image))
					if matches && !yield(Follower{status, &status.Images[i]}) {
						return
					}
				}
			}
		}
	}
}

// currentOnHost reports whether a version is the current one of a host, online or not. A host of another
// subscription counts only for a policy with KeepUsed, and only if it can read the version.
func (r *Retention) currentOnHost(row *gallery.ImageVersion) bool {
	if r.followers == nil {
		r.followers = map[string][]Follower{}
		for f := range r.view.Followers(r.image) {
			r.followers[f.Report.Current] = append(r.followers[f.Report.Current], f)
		}
	}
	followers := r.followers[row.Ref.Version.String()]
	if len(followers) == 0 {
		return false
	}
	root := r.view.OSRoot(row)
	offered := len(r.view.OfferedRegions(row)) > 0
	return slices.ContainsFunc(followers, func(f Follower) bool {
		if f.Report.Retired || !f.Report.CurrentVersion().Is(f.Report.Current, root) {
			return false
		}
		host := r.view.Host(f.Status.Host)
		if r.policy.KeepUsed == 0 && host.Ref.Subscription != r.image.Subscription {
			return false
		}
		followed, ok := r.view.HostFollows(host, f.Report.Follow)
		return ok && followed.Image.Fold() == r.image.Fold() && (followed.Audience == Owner || offered)
	})
}
