// Package gallery defines the domain types and their rules: names, versions, regions, replicas and `latest`.
//
// It is pure: it uses no clock, store or network. The integer keys in cbor tags are part of the log and snapshot
// formats. A key must never change its meaning, and new fields must use new keys and be omitted when empty.
package gallery

import (
	"fmt"
	"strings"
	"time"
)

// Gallery is a collection of image definitions.
type Gallery struct {
	Ref           GalleryRef        `cbor:"1,keyasint"`
	Tenant        TenantID          `cbor:"2,keyasint"`
	ResourceGroup string            `cbor:"3,keyasint"`
	Location      RegionName        `cbor:"4,keyasint"` // home region, immutable
	Description   string            `cbor:"5,keyasint,omitempty"`
	Tags          map[string]string `cbor:"6,keyasint,omitempty"`
	ETag          uint64            `cbor:"7,keyasint"` // log index of the last accepted write
	Created       time.Time         `cbor:"8,keyasint,omitzero"`
	Updated       time.Time         `cbor:"9,keyasint,omitzero"`
	CreatedBy     string            `cbor:"10,keyasint,omitempty"`
	UpdatedBy     string            `cbor:"11,keyasint,omitempty"`
	Wire          []byte            `cbor:"12,keyasint,omitempty" since:"2"` // opaque JSON, stored for clients
	MaxStale      time.Duration     `cbor:"13,keyasint,omitempty" since:"6"` // maximum staleness of reads; 0 means no limit
	Sharing       Sharing           `cbor:"31,keyasint,omitzero" since:"10"`

	SoftDelete *SoftDeletePolicy `cbor:"30,keyasint,omitempty" since:"10"` // read it with SoftDeletePolicy
}

// MinMaxStale is the minimum of Gallery.MaxStale. A read may spend part of that time waiting for a leader.
const MinMaxStale = 10 * time.Second

// Fresh returns an error if age, the staleness of the local state, exceeds the gallery's MaxStale. A nil gallery has no
// limit.
func (g *Gallery) Fresh(age time.Duration) error {
	if g == nil || g.MaxStale == 0 || age <= g.MaxStale {
		return nil
	}
	return &Error{
		Kind:     ErrNoLeader,
		Op:       "read gallery",
		Resource: g.Ref.String(),
		Message: fmt.Sprintf(
			"this region has had no leader contact for %s, longer than the gallery's staleness limit of %s",
			age.Round(time.Second), g.MaxStale),
	}
}

// Group returns the resource group that contains the gallery.
func (g *Gallery) Group() GroupRef { return GroupRef{g.Ref.Subscription, GroupName(g.ResourceGroup)} }

// Domain returns the deduplication domain of the gallery's disks.
func (g *Gallery) Domain() Domain { return DomainOf(g.Tenant) }

// Validate checks the rules that do not depend on other rows.
func (g *Gallery) Validate() error {
	var f faults
	f.id("subscription", string(g.Ref.Subscription))
	f.id("tenant", string(g.Tenant))
	_, err := ParseGalleryName(string(g.Ref.Gallery))
	f.unless(err == nil, "name", ruleGallery)
	f.unless(validGroup(g.ResourceGroup), "resourceGroup", ruleGroup)
	f.region("location", g.Location)
	f.text("properties.description", g.Description, MaxText)
	f.unless(g.MaxStale == 0 || g.MaxStale >= MinMaxStale, "maxStale", "must be 0 (no limit) or at least %s", MinMaxStale)
	f.softDelete(g.SoftDelete)
	f.tags(g.Tags)
	f.wire(g.Wire)
	return f.err()
}

// CheckUpdate returns ErrImmutable if g changes an immutable field of old.
func (g *Gallery) CheckUpdate(old *Gallery) error {
	f := faults{kind: ErrImmutable}
	f.same(g.Tenant == old.Tenant, "tenant")
	f.same(strings.EqualFold(g.ResourceGroup, old.ResourceGroup), "resourceGroup")
	f.same(g.Location == old.Location, "location")
	return f.err()
}
