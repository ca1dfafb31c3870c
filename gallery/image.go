package gallery

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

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

	// Provisional means that nobody has chosen OSType, HyperVGeneration and Architecture. The first imported OS disk
	// replaces them with those of its Machine, unless the definition has other disks by then.
	Provisional bool `cbor:"60,keyasint,omitempty" since:"20"`
}

// Fold returns the identifier in lowercase, for keys and comparisons.
func (i Identifier) Fold() Identifier {
	return Identifier{strings.ToLower(i.Publisher), strings.ToLower(i.Offer), strings.ToLower(i.SKU)}
}

const ruleIdentifier = "must be 1 to %d letters, digits, '.', '_' and '-', not ending with '.'"

func (f *faults) identifier(field, s string, limit int) {
	f.unless(madeOf(s, limit, "._-") && s[len(s)-1] != '.', "properties.identifier."+field, ruleIdentifier, limit)
}

// artifact validates a reference to an image or application.
func (f *faults) artifact(r ImageRef, field string) {
	f.id("subscription", string(r.Subscription))
	_, err := ParseGalleryName(string(r.Gallery))
	f.unless(err == nil, "gallery", ruleGallery)
	f.unless(r.Kind.Valid(), "kind", "an image or an application")
	if r.Kind == ArtifactApplication {
		f.unless(validApplication(string(r.Image)), field, ruleApplication)
		return
	}
	_, err = ParseImageName(string(r.Image))
	f.unless(err == nil, field, ruleImage)
}

// Validate checks the rules that do not depend on other rows. Enumerations must be in canonical case.
func (i *Image) Validate() error {
	var f faults
	f.artifact(i.Ref, "name")
	f.unless(validGroup(i.ResourceGroup), "resourceGroup", ruleGroup)
	f.region("location", i.Location)
	if i.Ref.Kind == ArtifactApplication {
		f.oneOf("properties.supportedOSType", i.OSType, OSLinux, OSWindows)
		f.noImage(i)
	} else {
		f.image(i)
	}
	f.imageTexts(i)
	f.tags(i.Tags)
	f.wire(i.Wire)
	return f.err()
}

func (f *faults) image(i *Image) {
	f.oneOf("properties.osType", i.OSType, OSLinux, OSWindows)
	f.oneOf("properties.osState", i.OSState, StateGeneralized, StateSpecialized)
	f.identifier("publisher", i.Identifier.Publisher, maxPublisher)
	f.identifier("offer", i.Identifier.Offer, maxOffer)
	f.identifier("sku", i.Identifier.SKU, maxOffer)
	f.oneOf("properties.hyperVGeneration", i.HyperVGeneration, GenerationV1, GenerationV2)
	f.oneOf("properties.architecture", i.Architecture, ArchX64, ArchArm64)
	f.features(i.Features)
	f.bounds("properties.recommended.vCPUs", i.Recommended.VCPUs)
	f.bounds("properties.recommended.memory", i.Recommended.Memory)
}

// noImage checks that an application definition has no image-only fields.
func (f *faults) noImage(i *Image) {
	f.unless(i.OSState == "", "properties.osState", "not allowed for applications")
	f.unless(i.Identifier == Identifier{}, "properties.identifier", "not allowed for applications")
	f.unless(i.HyperVGeneration == "", "properties.hyperVGeneration", "not allowed for applications")
	f.unless(i.Architecture == "", "properties.architecture", "not allowed for applications")
	f.unless(len(i.Features) == 0 && !i.AllowUpdate, "properties.features", "not allowed for applications")
	f.unless(i.Recommended == Recommended{}, "properties.recommended", "not allowed for applications")
	f.unless(len(i.DisallowedTypes) == 0, "properties.disallowed", "not allowed for applications")
	f.unless(i.PurchasePlan == PurchasePlan{}, "properties.purchasePlan", "not allowed for applications")
}

func (f *faults) imageTexts(i *Image) {
	f.text("properties.description", i.Description, MaxText)
	f.text("properties.eula", i.EULA, MaxText)
	f.text("properties.privacyStatementUri", i.PrivacyURI, MaxText)
	f.text("properties.releaseNoteUri", i.ReleaseNoteURI, MaxText)
	f.text("properties.purchasePlan.name", i.PurchasePlan.Name, maxPlanMember)
	f.text("properties.purchasePlan.publisher", i.PurchasePlan.Publisher, maxPlanMember)
	f.text("properties.purchasePlan.product", i.PurchasePlan.Product, maxPlanMember)
	for _, t := range withinLimit(f, "properties.disallowed.diskTypes", i.DisallowedTypes, maxDiskTypes) {
		f.text("properties.disallowed.diskTypes", t, maxZone)
	}
}

func (f *faults) features(list []Feature) {
	for n, x := range withinLimit(f, "properties.features", list, maxFeatures) {
		field := fmt.Sprintf("properties.features[%d]", n)
		f.unless(x.Name != "" && len(x.Name) <= maxFeature, field+".name", "must be 1 to %d bytes", maxFeature)
		f.text(field+".name", x.Name, maxFeature)
		f.text(field+".value", x.Value, maxFeature)
		if x.StartsAtVersion != "" {
			_, err := ParseVersion(x.StartsAtVersion)
			f.unless(err == nil, field+".startsAtVersion", ruleVersion)
		}
		f.unless(!slices.ContainsFunc(list[:n], func(y Feature) bool { return strings.EqualFold(x.Name, y.Name) }), field+".name",
			"must not contain duplicates")
	}
}

func (f *faults) bounds(field string, b Bounds) {
	f.unless(b.Min == nil || *b.Min >= 0, field+".min", "not negative")
	f.unless(b.Max == nil || *b.Max >= 0, field+".max", "not negative")
	f.unless(b.Min == nil || b.Max == nil || *b.Min <= *b.Max, field, "min must not exceed max")
}

// CheckUpdate returns ErrImmutable if i changes an immutable field of old.
func (i *Image) CheckUpdate(old *Image) error {
	f := faults{kind: ErrImmutable}
	f.same(strings.EqualFold(i.ResourceGroup, old.ResourceGroup), "resourceGroup")
	f.same(i.Location == old.Location, "location")
	if i.Ref.Kind == ArtifactApplication { // the rest of it may change, eula and privacyStatementUri too
		f.same(i.OSType == old.OSType, "properties.supportedOSType")
		return f.err()
	}
	f.same(i.OSType == old.OSType, "properties.osType")
	f.same(i.OSState == old.OSState, "properties.osState")
	f.same(i.Identifier == old.Identifier, "properties.identifier")
	f.same(i.HyperVGeneration == old.HyperVGeneration, "properties.hyperVGeneration")
	f.same(i.Architecture == old.Architecture, "properties.architecture")
	f.same(old.AllowUpdate || i.AllowUpdate || slices.Equal(i.Features, old.Features), "properties.features")
	f.same(i.EULA == old.EULA, "properties.eula")
	f.same(i.PrivacyURI == old.PrivacyURI, "properties.privacyStatementUri")
	f.same(i.PurchasePlan == old.PurchasePlan, "properties.purchasePlan")
	return f.err()
}
