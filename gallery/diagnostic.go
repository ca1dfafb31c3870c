package gallery

import (
	"slices"
	"strings"
	"time"
)

// DiagnosticSettingType is the ARM resource type of diagnostic settings.
const DiagnosticSettingType = "Microsoft.Insights/diagnosticSettings"

// MaxDiagnosticSettings is the limit for one scope.
const MaxDiagnosticSettings = 5

// EventCategories lists the categories of the activity log.
func EventCategories() []string {
	return []string{CategoryAdministrative, CategorySecurity, CategoryDataAccess}
}

// DiagnosticSetting delivers the events of a subscription, or of the whole cluster, to a configured destination.
type DiagnosticSetting struct {
	Scope        string    `cbor:"1,keyasint"`
	Name         string    `cbor:"2,keyasint"`
	Destination  string    `cbor:"3,keyasint"`
	Categories   []string  `cbor:"4,keyasint,omitempty"`
	Wire         []byte    `cbor:"5,keyasint,omitempty"` // the ARM properties as written
	ETag         uint64    `cbor:"6,keyasint,omitempty"`
	Delivered    uint64    `cbor:"7,keyasint,omitempty"` // all matching events up to this sequence number have arrived
	FailingSince time.Time `cbor:"8,keyasint,omitzero"`
}

// ID returns the setting's resource id.
func (d *DiagnosticSetting) ID() string {
	return strings.TrimSuffix(d.Scope, "/") + "/providers/" + DiagnosticSettingType + "/" + d.Name
}

// Validate checks the rules that need no state.
func (d *DiagnosticSetting) Validate() error {
	var f faults
	f.extensionName(d.Name)
	f.unless(d.Scope == RootScope || ValidID(strings.TrimPrefix(d.Scope, "/subscriptions/")), "scope",
		"a diagnostic setting belongs to a subscription or to the root scope")
	f.unless(madeOf(d.Destination, 40, "-"), "properties", "must name a destination")
	for _, c := range d.Categories {
		f.unless(slices.Contains(EventCategories(), c), "properties.logs", "unknown category %.40q", c)
	}
	f.wire(d.Wire)
	return f.err()
}
