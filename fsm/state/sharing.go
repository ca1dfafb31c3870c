package state

import (
	"strings"

	"loggia/gallery"
)

var (
	moderations = &table[gallery.Moderation]{name: "moderation",
		key: func(m *gallery.Moderation) []byte { return versionKey(m.Version) }}
	regionAccesses = &table[gallery.RegionAccess]{name: "regionAccess",
		key: func(a *gallery.RegionAccess) []byte { return key(string(a.Region), string(a.Subscription)) }}
)

func sharedNameKey(n gallery.SharedName) []byte { return key(string(n.Kind), strings.ToLower(n.Name)) }

func gallerySharedName(g *gallery.Gallery) []byte {
	if name, shared := g.SharedName(); shared {
		return sharedNameKey(name)
	}
	return nil
}

// SharedGallery returns the gallery that is currently shared under a name.
func (v *View) SharedGallery(name gallery.SharedName) *gallery.Gallery {
	return findBy(v, galleries, "shared", sharedNameKey(name))
}

// SharedGalleries returns the shared galleries of one kind, ordered by their lower-case shared name.
func (v *View) SharedGalleries(kind gallery.SharedKind) []*gallery.Gallery {
	return list(v, galleries, "shared", key(kind))
}

// Moderation returns the reports and the quarantine of a version.
func (v *View) Moderation(ref gallery.VersionRef) *gallery.Moderation {
	return find(v, moderations, versionKey(ref))
}

// Moderations returns a row for each reported, quarantined or revoked version.
func (v *View) Moderations() []*gallery.Moderation { return list(v, moderations, "id", nil) }

// Quarantine returns the reason why a version is quarantined, or nil.
func (v *View) Quarantine(ref gallery.VersionRef) *gallery.Violation {
	if m := v.Moderation(ref); m != nil {
		return m.Quarantine
	}
	return nil
}

// RegionAccess returns a subscription's request for a region.
func (v *View) RegionAccess(region gallery.RegionName, sub gallery.SubscriptionID) *gallery.RegionAccess {
	return find(v, regionAccesses, key(string(region), string(sub)))
}

// RegionAccesses returns all requests, by region and subscription.
func (v *View) RegionAccesses() []*gallery.RegionAccess { return list(v, regionAccesses, "id", nil) }

// OfferedRegions lists where consumers can pull a version of a shared gallery: nowhere while it is withheld.
func (v *View) OfferedRegions(row *gallery.ImageVersion) (regions []gallery.RegionName) {
	if v.Withheld(row.Ref, Consumer) != nil || len(row.Imports) > 0 || row.Encrypted() {
		return nil
	}
	for _, status := range v.pullStatus(row) {
		if status.Present {
			regions = append(regions, status.Region)
		}
	}
	return regions
}
