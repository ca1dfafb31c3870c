package v1

import "time"

// RetentionPolicy says which versions of a definition are shrunk or deleted. Zero turns a rule off.
type RetentionPolicy struct {
	Keep          int   `json:"keep"` // the newest versions stay as they are; older ones shrink to their home region
	MaxVersions   int   `json:"maxVersions"`
	MaxAgeSeconds int64 `json:"maxAgeSeconds"`

	KeepUsedSeconds int64 `json:"keepUsedSeconds,omitempty"` // versions downloaded within this time stay as they are
	// KeepReleasedSeconds maps channels to periods. What a channel has served within its period is not deleted. In a
	// request, an empty object removes all periods, and an absent one keeps them.
	KeepReleasedSeconds *map[string]int64 `json:"keepReleasedSeconds,omitempty"`
}

// Retention is a policy and what it would do now.
type Retention struct {
	Policy   RetentionPolicy     `json:"policy"`
	Versions []RetentionDecision `json:"versions"` // newest first
}

// RetentionDecision is what a policy does with one version.
type RetentionDecision struct {
	Version   string    `json:"version"`
	Published time.Time `json:"published"`
	Action    string    `json:"action"` // keep, shrink or delete
	Reason    string    `json:"reason"`
	// Blocked is the action, shrink or delete, that has to wait for the cause in Reason to end.
	Blocked string `json:"blocked,omitempty"`
}

// VersionNeed says whether a region should get a version.
type VersionNeed struct {
	Version string `json:"version"`
	// Rank is the position among the newest versions, as retention counts them, from 1. A version that all its regions
	// exclude from latest has none, unless the definition has no other.
	Rank         int      `json:"rank,omitempty"`
	Needed       string   `json:"needed,omitempty"`       // why latest, a channel, a rollout or a pin needs it
	RollbackFrom []string `json:"rollbackFrom,omitempty"` // versions from which a channel of the region would roll back to it
	Removed      string   `json:"removed,omitempty"`      // why retention would take it from the region again
}

// HoldExpiryRequest stops retention and all other deletions by age until an operator resumes them.
type HoldExpiryRequest struct {
	Reason string `json:"reason"` // shown in the status; at most 256 bytes
}

// ResumeExpiryRequest releases the hold and sets cluster time to the leader's system clock.
type ResumeExpiryRequest struct {
	Now time.Time `json:"now"` // the caller's time; the leader's clock must be within 5 minutes of it
}

// DueExpiry is what retention and expiry remove next, unless expiry is held.
type DueExpiry struct {
	Held     bool         `json:"held"`
	Versions []DueVersion `json:"versions"`
	Uploads  int          `json:"uploads"` // expired uploads whose data nothing uses
	Tokens   int          `json:"tokens"`  // access and join tokens that expired long ago
	Events   int          `json:"events"`  // of the activity log
}

// DueVersion is a version that a retention policy or the end of its soft deletion affects.
type DueVersion struct {
	Subscription string `json:"subscription"`
	Name         string `json:"name"`   // GALLERY/DEFINITION/VERSION
	Action       string `json:"action"` // delete, soft-delete, shrink or purge
	Reason       string `json:"reason"`
	Blocked      bool   `json:"blocked,omitempty"` // the action waits until the cause in Reason ends
}

// DeletedVersion is a soft-deleted version, which can be restored until it expires.
type DeletedVersion struct {
	Name      string    `json:"name"`
	ID        string    `json:"id"`
	Deleted   time.Time `json:"deleted"`
	DeletedBy string    `json:"deletedBy,omitempty"`
	Expires   time.Time `json:"expires"`
}
