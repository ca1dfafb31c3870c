package state

import (
	"iter"
	"slices"

	"loggia/gallery"
)

// InFeed reports whether a feed holds a version of its gallery. It is listed once it has digests, in the regions that
// have it. A quarantine applies to private feeds too, since their secrets go to people outside the tenant.
func (v *View) InFeed(feed *gallery.Feed, row *gallery.ImageVersion) bool {
	return feed.Includes(row.Ref.Image) && feed.Offers(row) && v.Withheld(row.Ref, Consumer) == nil
}

// FeedVersions returns the versions that a feed holds.
func (v *View) FeedVersions(feed *gallery.Feed) iter.Seq[*gallery.ImageVersion] {
	return func(yield func(*gallery.ImageVersion) bool) {
		for _, image := range v.Images(feed.Gallery) {
			if !feed.Includes(image.Ref.Image) {
				continue
			}
			for _, row := range v.Versions(image.Ref) {
				if v.InFeed(feed, row) && !yield(row) {
					return
				}
			}
		}
	}
}

// ServingRegions returns the regions that can serve every disk of a version, in the order of its targets.
func (v *View) ServingRegions(row *gallery.ImageVersion) (regions []gallery.RegionName) {
	for _, status := range v.pullStatus(row) {
		if status.Present {
			regions = append(regions, status.Region)
		}
	}
	return regions
}

// FailedDigestsInFeeds returns the failed digest computations of versions that some feed holds.
func (v *View) FailedDigestsInFeeds() []*gallery.FeedDigests {
	return slices.DeleteFunc(v.FailedFeedDigests(), func(d *gallery.FeedDigests) bool {
		row := v.Version(d.Version)
		return row == nil || !slices.ContainsFunc(v.FeedsOfGallery(row.Ref.GalleryRef), func(f *gallery.Feed) bool {
			return v.InFeed(f, row)
		})
	})
}
