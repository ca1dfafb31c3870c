package v1

import (
	"strings"
	"time"

	"loggia/gallery"
)

// Image is an image definition.
type Image struct {
	Gallery          string            `json:"gallery"`
	Name             string            `json:"name"`
	ID               string            `json:"id,omitempty"` // ARM resource id
	Location         string            `json:"location"`
	OSType           string            `json:"osType"`    // Linux, Windows
	OSState          string            `json:"osState"`   // Generalized, Specialized
	Publisher        string            `json:"publisher"` // publisher, offer and sku together are unique in a gallery
	Offer            string            `json:"offer"`
	SKU              string            `json:"sku"`
	HyperVGeneration string            `json:"hyperVGeneration"` // V1, V2
	Architecture     string            `json:"architecture"`     // x64, Arm64
	Description      string            `json:"description,omitempty"`
	EndOfLife        *time.Time        `json:"endOfLifeDate,omitempty"`
	Tags             map[string]string `json:"tags,omitempty"`
	Created          time.Time         `json:"created,omitzero"`
	Updated          time.Time         `json:"updated,omitzero"`
	ETag             string            `json:"etag,omitempty"`

	// Provisional lets the first imported OS disk replace osType, hyperVGeneration and architecture with those that it
	// needs. Only the PUT that creates a definition can set it, and any later PUT ends it.
	Provisional bool `json:"provisional,omitempty"`

	// A PUT that omits any of these keeps its stored value.
	DefaultRegions       []TargetRegion `json:"defaultRegions,omitempty"`       // of a new version that names none
	DefaultEncryptionSet *string        `json:"defaultEncryptionSet,omitempty"` // ARM id; for a new version that names none
	RequireEncryption    *bool          `json:"requireEncryption,omitempty"`    // refuse new and restored plaintext versions

	// A PUT that omits any of these keeps its stored value too. An empty value removes it. Applications have only the
	// last three.
	Features            []Feature     `json:"features,omitzero"`          // immutable unless allowUpdateImage is set
	AllowUpdateImage    *bool         `json:"allowUpdateImage,omitempty"` // features may change
	Recommended         *Recommended  `json:"recommended,omitempty"`
	DisallowedDiskTypes []string      `json:"disallowedDiskTypes,omitzero"`
	PurchasePlan        *PurchasePlan `json:"purchasePlan,omitempty"`        // immutable
	EULA                *string       `json:"eula,omitempty"`                // immutable for images
	PrivacyStatementURI *string       `json:"privacyStatementUri,omitempty"` // immutable for images
	ReleaseNoteURI      *string       `json:"releaseNoteUri,omitempty"`
}

// ImagePatch changes the fields of a definition that are present and keeps the others.
type ImagePatch struct {
	Description *string            `json:"description,omitempty"`
	EndOfLife   *time.Time         `json:"endOfLifeDate,omitempty"` // the zero time removes the date
	Tags        *map[string]string `json:"tags,omitempty"`          // replaces all tags

	DefaultRegions       *[]TargetRegion `json:"defaultRegions,omitempty"`       // the empty list removes them
	DefaultEncryptionSet *string         `json:"defaultEncryptionSet,omitempty"` // ARM id; "" removes it
	RequireEncryption    *bool           `json:"requireEncryption,omitempty"`

	// See Image for their rules. An empty value removes the stored one.
	Features            *[]Feature    `json:"features,omitempty"`
	AllowUpdateImage    *bool         `json:"allowUpdateImage,omitempty"`
	Recommended         *Recommended  `json:"recommended,omitempty"`
	DisallowedDiskTypes *[]string     `json:"disallowedDiskTypes,omitempty"`
	PurchasePlan        *PurchasePlan `json:"purchasePlan,omitempty"`
	EULA                *string       `json:"eula,omitempty"`
	PrivacyStatementURI *string       `json:"privacyStatementUri,omitempty"`
	ReleaseNoteURI      *string       `json:"releaseNoteUri,omitempty"`

	// These are immutable: if present, they must equal the stored values.
	Location         *string `json:"location,omitempty"`
	OSType           *string `json:"osType,omitempty"`
	OSState          *string `json:"osState,omitempty"`
	Publisher        *string `json:"publisher,omitempty"`
	Offer            *string `json:"offer,omitempty"`
	SKU              *string `json:"sku,omitempty"`
	HyperVGeneration *string `json:"hyperVGeneration,omitempty"`
	Architecture     *string `json:"architecture,omitempty"`
}

// Feature is a named property of an image definition, such as SecurityType=TrustedLaunch.
type Feature struct {
	Name            string `json:"name"`
	Value           string `json:"value"`
	StartsAtVersion string `json:"startsAtVersion,omitempty"` // the first version that has it; default: all
}

// Feature returns the image's feature with this name, in any case, or the zero Feature.
func (i Image) Feature(name string) Feature {
	for _, f := range i.Features {
		if strings.EqualFold(f.Name, name) {
			return f
		}
	}
	return Feature{}
}

// RequiresSecureBoot reports whether the image's security type makes a version need Secure Boot and a TPM. The types
// that end in Supported do not.
func (i Image) RequiresSecureBoot(version string) bool {
	security := i.Feature("SecurityType")
	number, _ := gallery.ParseVersion(version) // a malformed one counts as the lowest
	if first, err := gallery.ParseVersion(security.StartsAtVersion); err == nil && number.Compare(first) < 0 {
		return false
	}
	return strings.EqualFold(security.Value, "TrustedLaunch") || strings.EqualFold(security.Value, "ConfidentialVM")
}

// Recommended describes the machines that an image is meant to run on.
type Recommended struct {
	VCPUs  Bounds `json:"vCPUs,omitzero"`
	Memory Bounds `json:"memory,omitzero"` // GiB
}

// Bounds is an inclusive range. An absent end is open.
type Bounds struct {
	Min *int32 `json:"min,omitempty"`
	Max *int32 `json:"max,omitempty"`
}

// PurchasePlan names a marketplace plan.
type PurchasePlan struct {
	Name      string `json:"name,omitempty"`
	Publisher string `json:"publisher,omitempty"`
	Product   string `json:"product,omitempty"`
}
