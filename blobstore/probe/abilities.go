// Package probe detects a store's capabilities by testing them.
package probe

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"loggia/blobstore"
)

// Abilities are the results of a probe. They are persisted in the cluster state and shown to users, so fields may only
// be added.
type Abilities struct {
	ReadAfterWrite bool `json:"readAfterWrite"`
	ListAfterWrite bool `json:"listAfterWrite"` // informational: never rely on a listing being current
	Range          bool `json:"range"`
	Overwrite      bool `json:"overwrite"` // a second put of the same bytes succeeds
	Delete         bool `json:"delete"`
	ConditionalPut bool `json:"conditionalPut"` // If-None-Match is really enforced
	ServerCopy     bool `json:"serverCopy"`
	Capacity       bool `json:"capacity"` // the store reports its free space
	Links          bool `json:"links"`    // a presigned URL grants only its signed range

	// Checksum is the cheapest one that the store enforces, or "none"; Enforced lists them all.
	Checksum blobstore.Checksum   `json:"checksum"`
	Enforced []blobstore.Checksum `json:"enforced,omitempty"`

	SkewMillis  int64    `json:"skewMillis"`  // the store's clock minus the local one; accurate to about 1 s
	SkewAlarm   bool     `json:"skewAlarm"`   // the skew exceeds a minute
	ExpiryRules []string `json:"expiryRules"` // lifecycle rules that would delete objects

	// Warnings describe settings that waste space, may lose data or could not be checked. The store is usable regardless.
	Warnings []string `json:"warnings,omitempty"`
	// Full means that the store had no space for the probe, or that the probe was read-only. Capabilities whose test
	// needs a write are then copied from Options.Previous.
	Full bool `json:"full,omitempty"`

	ProbedAt time.Time `json:"probedAt"`
}

// Limits of the clock's skew. S3 services refuse requests beyond 15 minutes.
const (
	SkewAlarm  = time.Minute
	SkewRefuse = 15 * time.Minute
)

// ErrUnfit means that a store cannot be used. The error message lists every reason.
var ErrUnfit = errors.New("store failed the compatibility check")

// check returns an error wrapping ErrUnfit if the store lacks a required capability.
func (a Abilities) check() error {
	if a.skew() > SkewRefuse { // nothing else was tried
		return fmt.Errorf("%w: clock skew is %v, the limit is %v; synchronize the clocks", ErrUnfit, a.skew(), SkewRefuse)
	}
	var reasons []string
	for _, c := range []struct {
		ok     bool
		reason string
	}{
		{a.ReadAfterWrite, "a written object cannot be read back"},
		{a.Range, "range reads do not work"},
		{a.Overwrite, "an object cannot be overwritten with identical data"},
		{a.Delete, "objects cannot be deleted"},
		{len(a.ExpiryRules) == 0, "lifecycle rules would delete or archive image data: " + strings.Join(a.ExpiryRules, ", ") +
			" (remove them or limit them to another prefix)"},
	} {
		if !c.ok {
			reasons = append(reasons, c.reason)
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrUnfit, strings.Join(reasons, "; "))
}

func (a Abilities) skew() time.Duration {
	return (time.Duration(a.SkewMillis) * time.Millisecond).Abs()
}
