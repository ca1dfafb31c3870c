package state

import (
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/internal/digest"
)

var revokedContents = &table[gallery.RevokedContent]{name: "revoked content",
	key: func(r *gallery.RevokedContent) []byte { return revokedContentKey(r.Version, r.Root) }}

func revokedContentKey(ref gallery.VersionRef, root digest.Digest) []byte {
	return append(versionKey(ref), root[:]...)
}

// RevokedContents returns the versions of a subscription that were revoked when they were deleted.
func (v *View) RevokedContents(sub gallery.SubscriptionID) []*gallery.RevokedContent {
	return list(v, revokedContents, "id", key(sub))
}

// HeldRevoked reports whether a version on a host is revoked, or was when it was deleted. The image need not exist. It
// does not check who may know that; see HostHoldsRevoked.
func (v *View) HeldRevoked(image gallery.ImageRef, held gallery.HeldVersion) bool {
	number, err := gallery.ParseVersion(held.Version)
	if err != nil {
		return false
	}
	ref := gallery.VersionRef{ImageRef: image, Version: number}
	row := v.Version(ref)
	if deleted := v.DeletedVersion(ref); deleted != nil {
		row = &deleted.Version
	}
	// A version that is being imported has no root yet, and may have the number of a deleted one.
	if row != nil && held.Is(row.Ref.Version.String(), v.OSRoot(row)) {
		if revoked := v.Revocation(ref) != nil; revoked || v.OSRoot(row) != "" {
			return revoked
		}
	}
	if root, err := digest.Parse(held.Root); err == nil && find(v, revokedContents, revokedContentKey(ref, root)) != nil {
		return true
	}
	if held.Root == "" && row == nil && len(list(v, revokedContents, "id", versionKey(ref))) > 0 {
		return true
	}
	history := v.BuildHistory(image)
	return history != nil && slices.ContainsFunc(history.Builds, func(b gallery.Build) bool {
		return b.Revoked && b.Version == number && held.Is(b.Version.String(), b.Root.String())
	})
}

// HostHoldsRevoked reports whether a version that a host has reported under a name is revoked, or was when it was
// deleted. That includes deleted images and lapsed scopes. It ignores held.Withdrawn.
func (v *View) HostHoldsRevoked(host *gallery.Host, follow string, held gallery.HeldVersion) bool {
	image, ok := v.HeldImage(host, follow, held)
	return ok && v.HeldRevoked(image, held)
}

// HeldImage returns the image that a host has a version from, which may have been deleted. It returns false if the host
// must learn nothing about the version.
//
// A host that can no longer read the image must name the version's root. In addition, its stored report must already
// list the version, or a lapsed entry of its scope must name a gallery of its own subscription.
func (v *View) HeldImage(host *gallery.Host, follow string, held gallery.HeldVersion) (gallery.ImageRef, bool) {
	galleryName, name, _ := gallery.SplitFollow(follow)
	if _, err := gallery.ParseHostScope(galleryName + "/" + string(name)); err != nil {
		return gallery.ImageRef{}, false
	}
	sub := host.Ref.Subscription
	if v.HostReads(host, galleryName, name) {
		g, _ := v.HostGallery(sub, galleryName)
		return gallery.ImageRef{GalleryRef: g.Ref, Image: name}, true
	}
	if held.Root == "" {
		return gallery.ImageRef{}, false
	}
	stored := storedReportOf(v, host, galleryName, name, held)
	if _, shared := gallery.ParseSharedName(galleryName); !shared {
		own := gallery.GalleryRef{Subscription: sub, Gallery: gallery.GalleryName(galleryName)}
		return gallery.ImageRef{GalleryRef: own, Image: name},
			stored != nil || slices.ContainsFunc(host.Scope, func(s gallery.HostScope) bool { return s.Includes(galleryName, name) })
	}
	if stored == nil || stored.Source == (gallery.GalleryRef{}) {
		return gallery.ImageRef{}, false
	}
	return gallery.ImageRef{GalleryRef: stored.Source, Image: name}, true
}

// storedReportOf returns a stored report of the host that lists a version of an image, or nil.
func storedReportOf(v *View, host *gallery.Host, galleryName string, image gallery.ImageName, held gallery.HeldVersion) *gallery.HostImage {
	status := v.HostStatus(host.Ref)
	if status == nil {
		return nil
	}
	same := func(h gallery.HeldVersion) bool { return h.Version == held.Version && h.Root == held.Root }
	for i, report := range status.Images {
		g, name, _ := gallery.SplitFollow(report.Follow)
		if strings.EqualFold(g, galleryName) && strings.EqualFold(string(name), string(image)) &&
			slices.ContainsFunc(report.Versions, same) {
			return &status.Images[i]
		}
	}
	return nil
}
