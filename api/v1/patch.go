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
	Tags        *map[string]string `json:"tags,omitempty"` // replaces all tags
}

// ImagePatch changes the fields of a definition that are present and keeps the others.
type ImagePatch struct {
	Description *string            `json:"description,omitempty"`
	EndOfLife   *time.Time         `json:"endOfLifeDate,omitempty"` // the zero time removes the date
	Tags        *map[string]string `json:"tags,omitempty"`          // replaces all tags
}
