package gallery

import (
	"fmt"
	"time"
)

// Gallery is a collection of image definitions.
type Gallery struct {
	Ref           GalleryRef        `cbor:"1,keyasint"`
	Tenant        TenantID          `cbor:"2,keyasint"`
	ResourceGroup string            `cbor:"3,keyasint"`
	Location      RegionName        `cbor:"4,keyasint"` // home region, immutable
	Description   string            `cbor:"5,keyasint,omitempty"`
	Tags          map[string]string `cbor:"6,keyasint,omitempty"`
	ETag          uint64            `cbor:"7,keyasint"` // log index of the last accepted write
	Created       time.Time         `cbor:"8,keyasint,omitzero"`
	Updated       time.Time         `cbor:"9,keyasint,omitzero"`
	CreatedBy     string            `cbor:"10,keyasint,omitempty"`
	UpdatedBy     string            `cbor:"11,keyasint,omitempty"`
	Wire          []byte            `cbor:"12,keyasint,omitempty" since:"2"` // opaque JSON, stored for clients
	MaxStale      time.Duration     `cbor:"13,keyasint,omitempty" since:"6"` // maximum staleness of reads; 0 means no limit
	Sharing       Sharing           `cbor:"31,keyasint,omitzero" since:"10"`

	SoftDelete *SoftDeletePolicy `cbor:"30,keyasint,omitempty" since:"10"` // read it with SoftDeletePolicy
}

// MinMaxStale is the minimum of Gallery.MaxStale. A read may spend part of that time waiting for a leader.
const MinMaxStale = 10 * time.Second

// Fresh returns an error if age, the staleness of the local state, exceeds the gallery's MaxStale. A nil gallery has no
// limit.
func (g *Gallery) Fresh(age time.Duration) error {
	if g == nil || g.MaxStale == 0 || age <= g.MaxStale {
		return nil
	}
	return &Error{Kind: ErrNoLeader, Op: "read gallery", Resource: g.Ref.String(), Message: fmt.Sprintf(
		"this region has had no leader contact for %s, longer than the gallery's staleness limit of %s", age.Round(time.Second), g.MaxStale)}
}

// Group returns the resource group that contains the gallery.
func (g *Gallery) Group() GroupRef { return GroupRef{g.Ref.Subscription, GroupName(g.ResourceGroup)} }

// Domain returns the deduplication domain of the gallery's disks.
func (g *Gallery) Domain() Domain { return DomainOf(g.Tenant) }

// Identifier is an image definition's publisher, offer and SKU. It is unique in a gallery, ignoring case.
type Identifier struct {
	Publisher string `cbor:"1,keyasint"`
	Offer     string `cbor:"2,keyasint"`
	SKU       string `cbor:"3,keyasint"`
}

// Feature is a named property of an image definition.
type Feature struct {
	Name            string `cbor:"1,keyasint"`
	Value           string `cbor:"2,keyasint"`
	StartsAtVersion string `cbor:"3,keyasint,omitempty"`
}

// Bounds is an inclusive range; a nil end is open.
type Bounds struct {
	Min *int32 `cbor:"1,keyasint,omitempty"`
	Max *int32 `cbor:"2,keyasint,omitempty"`
}

// Recommended describes the machines that an image is meant to run on.
type Recommended struct {
	VCPUs  Bounds `cbor:"1,keyasint,omitzero"`
	Memory Bounds `cbor:"2,keyasint,omitzero"` // GiB
}

// PurchasePlan names a marketplace plan.
type PurchasePlan struct {
	Name      string `cbor:"1,keyasint,omitempty"`
	Publisher string `cbor:"2,keyasint,omitempty"`
	Product   string `cbor:"3,keyasint,omitempty"`
}

// The enumerations of an image definition, in canonical case.
const (
	OSLinux          = "Linux"
	OSWindows        = "Windows"
	StateGeneralized = "Generalized"
	StateSpecialized = "Specialized"
	GenerationV1     = "V1"
	GenerationV2     = "V2"
	ArchX64          = "x64"
	ArchArm64        = "Arm64"
)

// Image is an image definition or, depending on Ref.Kind, an application definition. An application has no OSState,
// Identifier, HyperVGeneration, Architecture, features, recommended sizes or plan.
type Image struct {
	Ref              ImageRef          `cbor:"1,keyasint"`
	ResourceGroup    string            `cbor:"2,keyasint"`
	Location         RegionName        `cbor:"3,keyasint"` // immutable
	OSType           string            `cbor:"4,keyasint"` // immutable
	OSState          string            `cbor:"5,keyasint"` // immutable
	Identifier       Identifier        `cbor:"6,keyasint"` // immutable
	HyperVGeneration string            `cbor:"7,keyasint"` // immutable
	Architecture     string            `cbor:"8,keyasint"` // immutable
	Features         []Feature         `cbor:"9,keyasint,omitempty"`
	AllowUpdate      bool              `cbor:"10,keyasint,omitempty"` // allowUpdateImage: features may change
	Recommended      Recommended       `cbor:"11,keyasint,omitzero"`
	DisallowedTypes  []string          `cbor:"12,keyasint,omitempty"`
	PurchasePlan     PurchasePlan      `cbor:"13,keyasint,omitzero"` // immutable
	Description      string            `cbor:"14,keyasint,omitempty"`
	EULA             string            `cbor:"15,keyasint,omitempty"` // immutable
	PrivacyURI       string            `cbor:"16,keyasint,omitempty"` // immutable
	ReleaseNoteURI   string            `cbor:"17,keyasint,omitempty"`
	EndOfLife        time.Time         `cbor:"18,keyasint,omitzero"` // zero: none
	Tags             map[string]string `cbor:"19,keyasint,omitempty"`
	ETag             uint64            `cbor:"20,keyasint"`
	Created          time.Time         `cbor:"21,keyasint,omitzero"`
	Updated          time.Time         `cbor:"22,keyasint,omitzero"`
	CreatedBy        string            `cbor:"23,keyasint,omitempty"`
	UpdatedBy        string            `cbor:"24,keyasint,omitempty"`
	Wire             []byte            `cbor:"25,keyasint,omitempty" since:"2"` // opaque JSON, stored for clients

	Retention RetentionPolicy `cbor:"50,keyasint,omitzero" since:"10"`

	Defaults          ImageDefaults `cbor:"51,keyasint,omitzero" since:"11"`
	RequireEncryption bool          `cbor:"52,keyasint,omitempty" since:"11"` // of new and restored versions
}
