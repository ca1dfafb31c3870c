package gallery

import (
	"strings"
	"time"
)

// Limits of reports about community images.
const (
	MaxReportsPerVersion   = 50
	MaxReportsPerPrincipal = 100
	MaxViolationDetails    = 1024 // bytes
)

// Violation is a policy violation, as a consumer reports it or an operator confirms it.
type Violation struct {
	Category string    `cbor:"1,keyasint"`
	Details  string    `cbor:"2,keyasint"`
	By       string    `cbor:"3,keyasint,omitempty"`
	Time     time.Time `cbor:"4,keyasint,omitzero"`
}

// Validate checks the category, which is one of Azure's, and the details.
func (v *Violation) Validate() error {
	var f faults
	f.oneOf("category", v.Category, "ImageFlaggedUnsafe", "CopyrightValidation", "IpTheft", "Other")
	f.unless(strings.TrimSpace(v.Details) != "", "details", "a description of the problem is required")
	f.text("details", v.Details, MaxViolationDetails)
	return f.err()
}

// Moderation holds the open reports, the quarantine and the revocation of one version number. It outlives the version and
// the gallery's sharing, so that deleting and restoring, or sharing again, does not lift a quarantine. A revocation
// ends when the version can no longer be restored.
type Moderation struct {
	Version    VersionRef  `cbor:"1,keyasint"`
	PublicID   string      `cbor:"2,keyasint"`
	Reports    []Violation `cbor:"3,keyasint,omitempty"` // at most one per principal
	Quarantine *Violation  `cbor:"4,keyasint,omitempty"`
	Revocation *Revocation `cbor:"5,keyasint,omitempty" since:"11"`
	// RevocationUndone is the index of the last undo. It lets a host tell an undo from a revocation that a restore lost.
	RevocationUndone uint64 `cbor:"6,keyasint,omitempty" since:"12"`
}

// Reported reports whether the version has open reports or is quarantined.
func (m *Moderation) Reported() bool { return len(m.Reports) > 0 || m.Quarantine != nil }
