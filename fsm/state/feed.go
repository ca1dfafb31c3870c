package state

import "loggia/gallery"

var (
	feeds = &table[gallery.Feed]{
		name: "feed",
		key:  func(f *gallery.Feed) []byte { return key(f.Address) },
		indexes: []index[gallery.Feed]{
			one("gallery", false, func(f *gallery.Feed) []byte { return galleryKey(f.Gallery) }),
			one("secret", true, feedSecret)},
	}
	feedDigests = &table[gallery.FeedDigests]{name: "feedDigests",
		key:     func(d *gallery.FeedDigests) []byte { return versionKey(d.Version) },
		indexes: []index[gallery.FeedDigests]{one("failed", false, failedDigests)}}
)

func feedSecret(f *gallery.Feed) []byte {
	if f.Anonymous() {
		return nil
	}
	return key(f.SecretID)
}

func failedDigests(d *gallery.FeedDigests) []byte {
	if d.Complete() {
		return nil
	}
	return versionKey(d.Version)
}

// FeedAddress returns the address that a feed of this name has in the tenant of a subscription, or "" if the
// subscription does not exist.
func (v *View) FeedAddress(id gallery.SubscriptionID, name string) string {
	switch sub := v.Subscription(id); {
	case sub == nil:
		return ""
	case sub.Tenant == v.Cluster().Tenant:
		return name
	default:
		return name + "." + string(sub.Tenant)
	}
}

// Feed returns the feed at an address.
func (v *View) Feed(address string) *gallery.Feed { return find(v, feeds, key(address)) }

// FeedBySecret returns the feed whose current secret has the id.
func (v *View) FeedBySecret(id gallery.AccessID) *gallery.Feed {
	return findBy(v, feeds, "secret", key(id))
}

// Feeds returns the feeds of all tenants, by address.
func (v *View) Feeds() []*gallery.Feed { return list(v, feeds, "id", nil) }

// FeedsOfGallery returns the feeds of a gallery, by address.
func (v *View) FeedsOfGallery(ref gallery.GalleryRef) []*gallery.Feed {
	return list(v, feeds, "gallery", galleryKey(ref))
}

// FeedDigests returns the digests of a version, or the failure to compute them.
func (v *View) FeedDigests(ref gallery.VersionRef) *gallery.FeedDigests {
	return find(v, feedDigests, versionKey(ref))
}

// FailedFeedDigests returns the rows whose last attempt failed.
func (v *View) FailedFeedDigests() []*gallery.FeedDigests { return list(v, feedDigests, "failed", nil) }
