package v1

import "time"

// DeletedVersion is a soft-deleted version, which can be restored until it expires.
type DeletedVersion struct {
	Name      string    `json:"name"`
	ID        string    `json:"id"`
	Deleted   time.Time `json:"deleted"`
	DeletedBy string    `json:"deletedBy,omitempty"`
	Expires   time.Time `json:"expires"`
}
