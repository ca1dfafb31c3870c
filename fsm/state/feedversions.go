package state

import (
	"fmt"
	"iter"
	"slices"

	"loggia/gallery"
)

func audienceOf(feed *gallery.Feed) Audience {
	if feed.Anonymous() {
		return anonymousFeed
	}
	return privateFeed
}

func (a Audience) isFeed() bool { return a == privateFeed || a == anonymousFeed }

// InFeed reports whether a version of the feed's gallery belongs in the feed. The feed lists such a version once its
// digests are computed, and only in the regions that have it. A quarantine hides a version from private feeds too,
// because their secrets are given to people outside the tenant.
func (v *View) InFeed(feed *gallery.Feed, row *gallery.ImageVersion) bool {
	return feed.Includes(row.Ref.Image) && feed.Offers(row) && v.Withheld(row.Ref, audienceOf(feed)) == nil
}

// ResolveInFeed is Resolve for the readers of a feed that includes the image. It returns only versions that the feed
// lists in the region. A version stays listed when the region loses its data.
//
// The error is ErrRevoked, ErrUnavailable or ErrNotFound. ErrUnavailable means that the version's digests are not
// computed yet, or that "latest" or a channel does not resolve because the region has lost the data. ErrNotFound always
// has the same message, so that hidden versions and their channels look like missing ones.
func (v *View) ResolveInFeed(feed *gallery.Feed, image gallery.ImageRef, s gallery.Selector,
	region gallery.RegionName) (*gallery.ImageVersion, error) {
	row, err := v.Resolve(image, s, region, audienceOf(feed))
	switch {
	case gallery.KindOf(err) == gallery.ErrRevoked:
		return nil, err
	case err != nil:
		row, _ = v.Resolve(image, s, region, Owner) // an alias may be waiting for its first digests
	case v.FeedDigests(row.Ref).Complete() && v.hadEveryDisk(row, region):
		return row, nil
	}
	if row == nil && v.aliasLostData(feed, image, s, region) {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable,
			Message: fmt.Sprintf("%s has no readable replica in %s; try again later, or use another region", s, region)}
	}
	if row != nil && v.InFeed(feed, row) && v.servable(row, region, Owner) {
		return nil, &gallery.Error{
			Kind: gallery.ErrUnavailable,
			Message: fmt.Sprintf(
				"the digests of version %s are not computed yet; try again shortly, or see loggia feed show", row.Ref.Version),
		}
	}
	return nil, &gallery.Error{Kind: gallery.ErrNotFound,
		Message: fmt.Sprintf("%s is not available in %s; use a version number or channel that the feed lists", s, region)}
}

// aliasLostData reports whether "latest" or a channel would resolve in a feed if the region had not lost a version's data.
func (v *View) aliasLostData(feed *gallery.Feed, image gallery.ImageRef, s gallery.Selector, region gallery.RegionName) bool {
	lost := func(row *gallery.ImageVersion) bool {
		return row != nil && v.InFeed(feed, row) && v.hadEveryDisk(row, region)
	}
	if s.Channel != "" {
		channel := v.Channel(image, s.Channel)
		return channel != nil && lost(v.ChannelPosition(channel, region, audienceOf(feed)).Target)
	}
	return s.Number == nil && slices.ContainsFunc(v.Versions(image), func(row *gallery.ImageVersion) bool {
		return !row.Publishing.ExcludedFromLatest(region) && lost(row)
	})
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
