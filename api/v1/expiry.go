package v1

import "time"

// HoldExpiryRequest stops retention and all other deletions by age until an operator resumes them.
type HoldExpiryRequest struct {
	Reason string `json:"reason"` // shown in the status; at most 256 bytes
}

// ResumeExpiryRequest releases the hold and sets cluster time to the leader's system clock.
type ResumeExpiryRequest struct {
	Now time.Time `json:"now"` // the caller's time; the leader's clock must be within 5 minutes of it
}
