package gallery

import (
	"regexp"
	"slices"
	"time"
)

// Limits of feeds.
const (
	MaxFeedName        = 63
	MaxFeedImages      = 100
	MaxFeedsPerGallery = 100
)

// feedName is a component of an OCI repository name. It has no dot, which separates the tenant in an address.
var feedName = regexp.MustCompile(`^[a-z0-9]+([_-][a-z0-9]+)*$`)

// Feed is a named, read-only view of a gallery for clients of other protocols.
type Feed struct {
	// Address names the feed in URLs. It is the name in the default tenant, and NAME.TENANT in the others,
	// so that no tenant can take or probe the name of another's feed.
	Address string      `cbor:"1,keyasint,omitempty"`
	Name    string      `cbor:"2,keyasint"` // unique in the tenant
	Gallery GalleryRef  `cbor:"3,keyasint"`
	Images  []ImageName `cbor:"4,keyasint,omitempty"` // empty for all
	// SecretID is what the secret is derived from, with the cluster secret. It is empty for an anonymous feed.
	SecretID  AccessID  `cbor:"5,keyasint,omitempty"`
	Gzip      bool      `cbor:"6,keyasint,omitempty"`
	Created   time.Time `cbor:"7,keyasint,omitzero"`
	CreatedBy string    `cbor:"8,keyasint,omitempty"`
	Rotated   time.Time `cbor:"9,keyasint,omitzero"`
}

// Anonymous reports whether the feed can be read without credentials.
func (f *Feed) Anonymous() bool { return f.SecretID == "" }

// Includes reports whether the feed's filter admits an image of its gallery.
func (f *Feed) Includes(image ImageName) bool {
	return len(f.Images) == 0 || slices.ContainsFunc(f.Images, func(n ImageName) bool { return n.Fold() == image.Fold() })
}

// Offers reports whether the feed may hold a version of one of its images.
func (f *Feed) Offers(v *ImageVersion) bool {
	return len(v.Imports) == 0 && !(f.Anonymous() && v.Encrypted())
}

// CheckFeedName checks the name of a feed.
func CheckFeedName(name string) error {
	if len(name) > MaxFeedName || !feedName.MatchString(name) {
		return invalid("name", "%.80q must be 1 to %d lower-case letters and digits, with a single '-' or '_' between them",
			name, MaxFeedName)
	}
	return nil
}

// Validate checks the rules that do not depend on other rows.
func (f *Feed) Validate() error {
	if err := CheckFeedName(f.Name); err != nil {
		return err
	}
	if len(f.Images) > MaxFeedImages {
		return invalid("images", "must have at most %d names; omit them to include all", MaxFeedImages)
	}
	var faults faults
	faults.id("subscription", string(f.Gallery.Subscription))
	_, err := ParseGalleryName(string(f.Gallery.Gallery))
	faults.unless(err == nil, "gallery", ruleGallery)
	for _, image := range f.Images {
		_, err := ParseImageName(string(image))
		faults.unless(err == nil, "images", "%.100q "+ruleImage, image)
	}
	if !f.Anonymous() {
		faults.id("secretId", string(f.SecretID))
	}
	return faults.err()
}
