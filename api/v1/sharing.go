package v1

import "time"

// CatalogImage is an image of a shared or community gallery with its latest version. For an image without one, Latest
// is the highest version that a channel serves.
type CatalogImage struct {
	Image                    // Gallery is shared:NAME or community:NAME, and ID is the unique id
	Latest           Version `json:"latest"`
	PublisherURI     string  `json:"publisherUri,omitempty"` // this and the following: community galleries only
	PublisherContact string  `json:"publisherContact,omitempty"`
	EULA             string  `json:"eula,omitempty"`
}

// Violation is a report about a community version, or the reason for its quarantine.
type Violation struct {
	Category string    `json:"category"` // ImageFlaggedUnsafe, CopyrightValidation, IpTheft or Other
	Details  string    `json:"details"`
	By       string    `json:"by,omitempty"`
	Time     time.Time `json:"time,omitzero"`
}

// ReportedVersion is a community version with open reports or in quarantine.
type ReportedVersion struct {
	ID         string      `json:"id"`                   // /CommunityGalleries/...
	ResourceID string      `json:"resourceId,omitempty"` // the publisher's id; shown only with the operator token
	Reports    []Violation `json:"reports"`
	Quarantine *Violation  `json:"quarantine,omitempty"`
}

// RegionAccess is the state of a subscription's request for a restricted region.
type RegionAccess struct {
	Region           string    `json:"region"`
	Subscription     string    `json:"subscription"`
	SubscriptionName string    `json:"subscriptionName,omitempty"`
	State            string    `json:"state"` // NotRequested, Pending, Approved or Denied
	Reason           string    `json:"reason,omitempty"`
	Updated          time.Time `json:"updated,omitzero"`
}

// The values of Recipient.Kind.
const (
	RecipientSubscription = "Subscription"
	RecipientTenant       = "Tenant"
)

// Recipient is a subscription or tenant that a gallery is shared with.
type Recipient struct {
	ID   string `json:"id"`
	Kind string `json:"kind"`           // Subscription or Tenant
	Name string `json:"name,omitempty"` // if the caller may see it
}
