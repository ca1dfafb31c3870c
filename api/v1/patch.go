package v1

// Query parameters that select where the names in a request are looked up.
const (
	SubscriptionParam  = "subscription"  // name or id; default: the caller's own
	ResourceGroupParam = "resourceGroup" // default: any for an existing gallery, "default" for a new one
)

// OnlyEmptyParam, set to true, makes ARM's deletion of a resource group fail if the group contains a resource. It has
// no effect below cluster version 18.
const OnlyEmptyParam = "onlyEmpty"

// GalleryPatch changes the fields that are present and keeps the others.
type GalleryPatch struct {
	Description *string            `json:"description,omitempty"`
	MaxStale    *float64           `json:"maxStaleSeconds,omitempty"`
	Tags        *map[string]string `json:"tags,omitempty"`     // replaces all tags
	Location    *string            `json:"location,omitempty"` // immutable: must equal the stored value

	SoftDelete     *bool `json:"softDelete,omitempty"`     // keep deleted versions restorable; unchanged if absent
	SoftDeleteDays *int  `json:"softDeleteDays,omitempty"` // for how long; default 7
}
