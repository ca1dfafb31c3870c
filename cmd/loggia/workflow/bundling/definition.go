package bundling

import (
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
)

// Definition holds the settings of the image or application. Release 0.7.0 and earlier ones write and read only the
// fields up to Tags.
type Definition struct {
	OSType       string            `json:"osType,omitempty"`
	OSState      string            `json:"osState,omitempty"`
	Generation   string            `json:"hyperVGeneration,omitempty"`
	Architecture string            `json:"architecture,omitempty"`
	Publisher    string            `json:"publisher,omitempty"`
	Offer        string            `json:"offer,omitempty"`
	SKU          string            `json:"sku,omitempty"`
	Description  string            `json:"description,omitempty"`
	Tags         map[string]string `json:"tags,omitempty"`

	EndOfLife           *time.Time   `json:"endOfLifeDate,omitempty"`
	Features            []Feature    `json:"features,omitempty"`
	AllowUpdate         bool         `json:"allowUpdateImage,omitempty"`
	VCPUs               Bounds       `json:"recommendedVCPUs,omitzero"`
	Memory              Bounds       `json:"recommendedMemory,omitzero"`
	DisallowedDiskTypes []string     `json:"disallowedDiskTypes,omitempty"`
	PurchasePlan        PurchasePlan `json:"purchasePlan,omitzero"`
	EULA                string       `json:"eula,omitempty"`
	PrivacyURI          string       `json:"privacyStatementUri,omitempty"`
	ReleaseNoteURI      string       `json:"releaseNoteUri,omitempty"`
}

// Feature is a named property of an image, such as its security type.
type Feature struct {
	Name            string `json:"name"`
	Value           string `json:"value"`
	StartsAtVersion string `json:"startsAtVersion,omitempty"`
}

// Bounds is an inclusive range. A nil end is open.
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

func describeDefinition(image v1.Image) Definition {
	d := Definition{
		OSType:              image.OSType,
		OSState:             image.OSState,
		Generation:          image.HyperVGeneration,
		Architecture:        image.Architecture,
		Publisher:           image.Publisher,
		Offer:               image.Offer,
		SKU:                 image.SKU,
		Description:         image.Description,
		Tags:                image.Tags,
		EndOfLife:           image.EndOfLife,
		AllowUpdate:         valueOf(image.AllowUpdateImage),
		VCPUs:               Bounds(valueOf(image.Recommended).VCPUs),
		Memory:              Bounds(valueOf(image.Recommended).Memory),
		DisallowedDiskTypes: image.DisallowedDiskTypes,
		PurchasePlan:        PurchasePlan(valueOf(image.PurchasePlan)),
		EULA:                valueOf(image.EULA),
		PrivacyURI:          valueOf(image.PrivacyStatementURI),
		ReleaseNoteURI:      valueOf(image.ReleaseNoteURI),
	}
	for _, f := range image.Features {
		d.Features = append(d.Features, Feature(f))
	}
	return d
}

// image returns the definition to create. It has no publisher, offer and SKU, which must be unique in their gallery.
func (d Definition) image() v1.Image {
	image := v1.Image{
		OSType:              d.OSType,
		OSState:             d.OSState,
		HyperVGeneration:    d.Generation,
		Architecture:        d.Architecture,
		Description:         d.Description,
		Tags:                d.Tags,
		EndOfLife:           d.EndOfLife,
		AllowUpdateImage:    optional(d.AllowUpdate),
		Recommended:         optional(v1.Recommended{VCPUs: v1.Bounds(d.VCPUs), Memory: v1.Bounds(d.Memory)}),
		DisallowedDiskTypes: d.DisallowedDiskTypes,
		PurchasePlan:        optional(v1.PurchasePlan(d.PurchasePlan)),
		EULA:                optional(d.EULA),
		PrivacyStatementURI: optional(d.PrivacyURI),
		ReleaseNoteURI:      optional(d.ReleaseNoteURI),
	}
	for _, f := range d.Features {
		image.Features = append(image.Features, v1.Feature(f))
	}
	return image
}

// featuresMissingFrom returns the features that an existing definition lacks or has with another value, as NAME=VALUE.
func (d Definition) featuresMissingFrom(have v1.Image) (missing []string) {
	for _, f := range d.Features {
		if !strings.EqualFold(have.Feature(f.Name).Value, f.Value) {
			missing = append(missing, f.Name+"="+f.Value)
		}
	}
	slices.Sort(missing)
	return missing
}

func valueOf[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}

// optional returns nil for the zero value.
func optional[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}
