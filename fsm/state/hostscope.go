package state

import (
	"slices"

	"loggia/gallery"
)

// HostGallery returns the gallery that the hosts of a subscription know by a name, and as which audience they read it.
// It returns nil if there is none, or if a shared one is not shared with the subscription.
func (v *View) HostGallery(sub gallery.SubscriptionID, name string) (*gallery.Gallery, Audience) {
	sharedName, shared := gallery.ParseSharedName(name)
	if !shared {
		return v.Gallery(gallery.GalleryRef{Subscription: sub, Gallery: gallery.GalleryName(name)}), Owner
	}
	g := v.SharedGallery(sharedName)
	recipient := v.Subscription(sub)
	if g == nil || recipient == nil || !g.Sharing.Public && !slices.Contains(g.Sharing.Subscriptions, sub) &&
		!slices.Contains(g.Sharing.Tenants, recipient.Tenant) {
		return nil, Consumer
	}
	return g, Consumer
}

// HostGrant returns the id of the gallery or image that one entry of a host's scope lets it read. It returns "" if that
// resource was deleted or is no longer shared.
func (v *View) HostGrant(sub gallery.SubscriptionID, s gallery.HostScope) string {
	g, _ := v.HostGallery(sub, s.Gallery)
	if g == nil {
		return ""
	}
	return s.Grant(g, v.Image)
}

// HostReads reports whether a host's scope covers an image, which need not exist.
func (v *View) HostReads(host *gallery.Host, galleryName string, image gallery.ImageName) bool {
	return slices.ContainsFunc(host.Scope, func(s gallery.HostScope) bool {
		return s.Includes(galleryName, image) && v.HostGrant(host.Ref.Subscription, s) != ""
	})
}

// Followed is a name that a host follows, as arguments for View.Resolve.
type Followed struct {
	Image    gallery.ImageRef // as stored, so that it can be compared
	Selector gallery.Selector
	Audience Audience
}

// HostFollows resolves GALLERY/IMAGE/SELECTOR in a host's report. It returns false if the name is malformed, or if the
// image does not exist or is outside the host's scope. Such a name must have no effect, and reveal nothing.
func (v *View) HostFollows(host *gallery.Host, follow string) (Followed, bool) {
	if galleryName, image, _ := gallery.SplitFollow(follow); !v.HostReads(host, galleryName, image) {
		return Followed{}, false
	}
	return v.ResolveFollow(host.Ref.Subscription, follow)
}

// ResolveFollow is HostFollows for a host of the subscription whose scope has no limit.
func (v *View) ResolveFollow(sub gallery.SubscriptionID, follow string) (Followed, bool) {
	galleryName, name, last := gallery.SplitFollow(follow)
	selector, err := gallery.ParseSelector(last)
	if _, badName := gallery.ParseHostScope(galleryName + "/" + string(name)); err != nil || badName != nil {
		return Followed{}, false
	}
	g, audience := v.HostGallery(sub, galleryName)
	if g == nil {
		return Followed{}, false
	}
	image := v.Image(gallery.ImageRef{GalleryRef: g.Ref, Image: name})
	if image == nil {
		return Followed{}, false
	}
	return Followed{image.Ref, selector, audience}, true
}
