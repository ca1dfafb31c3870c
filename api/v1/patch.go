package v1

import "time"

// Query parameters that select where the names in a request are looked up.
const (
	SubscriptionParam  = "subscription"  // name or id; default: the caller's own
	ResourceGroupParam = "resourceGroup" // default: any for an existing gallery, "default" for a new one
)

// GalleryPatch changes the fields that are present and keeps the others.
type GalleryPatch struct {
	Description *string            `json:"description,omitempty"`
	MaxStale    *float64           `json:"maxStaleSeconds,omitempty"`
	Tags        *map[string]string `json:"tags,omitempty"`     // replaces all tags
	Location    *string            `json:"location,omitempty"` // immutable: must equal the stored value

	SoftDelete     *bool `json:"softDelete,omitempty"`     // keep deleted versions restorable; unchanged if absent
	SoftDeleteDays *int  `json:"softDeleteDays,omitempty"` // for how long; default 7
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
