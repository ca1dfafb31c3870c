package v1

import "time"

// RetentionPolicy says which versions of a definition are shrunk or deleted. Zero turns a rule off.
type RetentionPolicy struct {
	Keep          int   `json:"keep"` // the newest versions stay as they are; older ones shrink to their home region
	MaxVersions   int   `json:"maxVersions"`
	MaxAgeSeconds int64 `json:"maxAgeSeconds"`

	KeepUsedSeconds int64 `json:"keepUsedSeconds,omitempty"` // versions downloaded within this time stay as they are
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
