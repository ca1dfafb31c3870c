package gallery

import (
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"loggia/internal/digest"
)

// Limits of hosts. Lengths are in bytes.
const (
	MaxHostsPerSubscription = 20_000 // the default of QuotaHosts
	MaxHostName             = 128
	MaxHostScopes           = 32
	MaxHostLabels           = 32
	MaxHostLabel            = 63 // a key or a value
)

// HostType is the resource type of hosts, in actions and in the activity log.
const HostType = "Loggia.Fleet/hosts"

// HostID identifies a host. A host that is deleted and added again has another id.
type HostID string

// HostRef names a host.
type HostRef struct {
	Subscription SubscriptionID `cbor:"1,keyasint"`
	Name         string         `cbor:"2,keyasint"`
}

// Scope returns the host's resource id.
func (r HostRef) Scope() string {
	return r.Subscription.Scope() + "/providers/" + HostType + "/" + r.Name
}

// Host is a machine whose agent installs images. What the agent reports is in HostStatus.
type Host struct {
	Ref        HostRef           `cbor:"1,keyasint"`
	ID         HostID            `cbor:"2,keyasint"`
	Scope      []HostScope       `cbor:"3,keyasint"`
	Labels     map[string]string `cbor:"4,keyasint,omitempty"`
	Credential HostCredential    `cbor:"5,keyasint"`
	ETag       uint64            `cbor:"6,keyasint,omitempty"`
	Created    time.Time         `cbor:"7,keyasint,omitzero"`
	// Addresses are the URLs at which the host reaches the cluster. If there are none, it uses those of the nodes.
	Addresses []string `cbor:"8,keyasint,omitempty" since:"13"`
	// Region is the one that the host was added for, if any. Its file can move it; HostAgent.Region is the one in effect.
	Region RegionName `cbor:"11,keyasint,omitempty" since:"14"`

	// These two have commands of their own, and are not covered by the etag.
	Pins  []HostPin `cbor:"9,keyasint,omitempty" since:"13"`  // at most one for each image
	Retry uint64    `cbor:"10,keyasint,omitempty" since:"13"` // the index of the last request to end the agent's backoff
}

// HostPin holds a host on a version, unless that is revoked. The version exists: deleting it removes the pin.
type HostPin struct {
	Version   VersionRef `cbor:"1,keyasint"`
	Selectors []string   `cbor:"2,keyasint"` // the channels, or latest, that it overrides
}

// Pin returns the host's pin for an image, or nil.
func (h *Host) Pin(image ImageRef) *HostPin {
	if i := slices.IndexFunc(h.Pins, func(p HostPin) bool { return p.Version.ImageRef.Fold() == image.Fold() }); i >= 0 {
		return &h.Pins[i]
	}
	return nil
}

// HostCredential is the stored part of a host's token.
type HostCredential struct {
	ID   TokenID       `cbor:"1,keyasint"` // new for each rotation
	Hash digest.Digest `cbor:"2,keyasint"` // SHA-256 of the secret
}

// HostScope lets a host read the images of a gallery, or one of them.
type HostScope struct {
	// Gallery is a name in the host's subscription, shared:NAME or community:NAME.
	Gallery string    `cbor:"1,keyasint"`
	Image   ImageName `cbor:"2,keyasint,omitempty"` // empty for all
	// Created is that of the image, or else of the gallery. It keeps the scope from covering a later resource of the
	// same name, which may belong to someone else.
	Created time.Time `cbor:"3,keyasint,omitzero"`
}

// ParseHostScope reads GALLERY or GALLERY/IMAGE.
func ParseHostScope(text string) (HostScope, error) {
	g, i, hasImage := strings.Cut(text, "/")
	_, err := ParseGalleryName(g)
	if shared, ok := ParseSharedName(g); ok && madeOf(shared.Name, 2*MaxName, "._-") {
		err = nil
	}
	if err == nil && hasImage {
		_, err = ParseImageName(i)
	}
	if err != nil {
		return HostScope{}, invalid("scope", "%.200q must be GALLERY or GALLERY/IMAGE", text)
	}
	return HostScope{Gallery: g, Image: ImageName(i)}, nil
}

// String returns what ParseHostScope reads.
func (s HostScope) String() string {
	if s.Image == "" {
		return s.Gallery
	}
	return s.Gallery + "/" + string(s.Image)
}

// Includes reports whether the scope names an image, or its gallery.
func (s HostScope) Includes(gallery string, image ImageName) bool {
	return strings.EqualFold(s.Gallery, gallery) && (s.Image == "" || strings.EqualFold(string(s.Image), string(image)))
}

// Grant returns the id of the resource that the scope covers, given the gallery that has its name. It returns "" if the
// scope was made for an earlier resource.
func (s HostScope) Grant(g *Gallery, findImage func(ImageRef) *Image) string {
	if s.Image == "" {
		if g.Created.Equal(s.Created) {
			return g.Scope()
		}
	} else if image := findImage(ImageRef{GalleryRef: g.Ref, Image: s.Image}); image != nil && image.Created.Equal(s.Created) {
		return image.Scope()
	}
	return ""
}

// CheckHostName checks the name of a host.
func CheckHostName(name string) error {
	if !madeOf(name, MaxHostName, "._-") || !isAlnum(name[0]) || !isAlnum(name[len(name)-1]) || name != strings.ToLower(name) {
		return invalid("name", "%.200q must be 1 to %d lower-case letters, digits, '.', '_' and '-', "+
			"starting and ending with a letter or digit", name, MaxHostName)
	}
	return nil
}

// CheckHostLabels checks the labels of a host, or of a query.
func CheckHostLabels(labels map[string]string) error {
	if len(labels) > MaxHostLabels {
		return invalid("labels", "at most %d, got %d", MaxHostLabels, len(labels))
	}
	var f faults
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		f.unless(madeOf(key, MaxHostLabel, "._-/"), "labels",
			"the key %.80q must be 1 to %d letters, digits, '.', '_', '-' and '/'", key, MaxHostLabel)
		value := labels[key]
		f.unless(len(value) <= MaxHostLabel && value == strings.ToValidUTF8(value, "") &&
			!strings.ContainsFunc(value, unicode.IsControl), "labels",
			"the value %.80q must be at most %d bytes of text, without control characters", value, MaxHostLabel)
	}
	return f.err()
}

// Validate checks the rules that do not depend on other rows.
func (h *Host) Validate() error {
	if err := CheckHostName(h.Ref.Name); err != nil {
		return err
	}
	if err := CheckHostLabels(h.Labels); err != nil {
		return err
	}
	if err := checkHostAddresses(h.Addresses); err != nil {
		return err
	}
	if len(h.Scope) == 0 || len(h.Scope) > MaxHostScopes {
		return invalid("scope", "must name 1 to %d galleries or images, got %d", MaxHostScopes, len(h.Scope))
	}
	for _, s := range h.Scope {
		if _, err := ParseHostScope(s.String()); err != nil {
			return err
		}
	}
	var f faults
	f.id("subscription", string(h.Ref.Subscription))
	f.id("id", string(h.ID))
	if err := f.err(); err != nil {
		return err
	}
	return h.Credential.Validate()
}

// Validate checks the rules that do not depend on other rows.
func (c HostCredential) Validate() error {
	var f faults
	f.id("credential.id", string(c.ID))
	f.unless(!c.Hash.IsZero(), "credential.hash", "required")
	return f.err()
}

// Limits of Host.Addresses, and of the texts HostAgent.Addresses and HostAgent.CAs.
const (
	MaxHostAddresses    = 16
	MaxHostAddressBytes = 1024 // all addresses together
	maxHostKnown        = 256
)

func checkHostAddresses(addresses []string) error {
	if size := len(strings.Join(addresses, "")); len(addresses) > MaxHostAddresses || size > MaxHostAddressBytes {
		return invalid("addresses", "at most %d with %d bytes in all, got %d with %d",
			MaxHostAddresses, MaxHostAddressBytes, len(addresses), size)
	}
	return nil
}
