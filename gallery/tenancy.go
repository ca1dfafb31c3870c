package gallery

import (
	"strings"
	"time"
)

// Tenant is an organization. It is the boundary for identities and deduplication.
type Tenant struct {
	ID      TenantID  `cbor:"1,keyasint"`
	Name    string    `cbor:"2,keyasint,omitempty"`
	Created time.Time `cbor:"3,keyasint,omitzero"`
	ETag    uint64    `cbor:"4,keyasint"`
}

// Subscription contains resource groups. It belongs to one tenant, which cannot change.
type Subscription struct {
	ID      SubscriptionID `cbor:"1,keyasint"`
	Tenant  TenantID       `cbor:"2,keyasint"`
	Name    string         `cbor:"3,keyasint,omitempty"`
	Created time.Time      `cbor:"4,keyasint,omitzero"`
	ETag    uint64         `cbor:"5,keyasint"`
}

// GroupName is a resource group's name in its original case. It is unique in its subscription, ignoring case.
type GroupName string

// Fold returns the name in lowercase, for keys and comparisons.
func (n GroupName) Fold() GroupName { return GroupName(strings.ToLower(string(n))) }

// ParseGroupName checks a resource group's name and keeps its case.
func ParseGroupName(s string) (GroupName, error) {
	if !validGroup(s) {
		return "", invalid("name", ruleGroup)
	}
	return GroupName(s), nil
}

// GroupRef names a resource group. Compare refs only after Fold.
type GroupRef struct {
	Subscription SubscriptionID `cbor:"1,keyasint"`
	Group        GroupName      `cbor:"2,keyasint"`
}

// Fold returns the ref in lowercase, for keys and comparisons.
func (r GroupRef) Fold() GroupRef { return GroupRef{r.Subscription, r.Group.Fold()} }

// String returns the group's name.
func (r GroupRef) String() string { return string(r.Group) }

// IsDefault reports whether r is the default group, which is created on first use.
func (r GroupRef) IsDefault() bool { return r.Group.Fold() == DefaultGroup }

// ResourceGroup contains galleries and snapshots, which are deleted along with it.
type ResourceGroup struct {
	Ref       GroupRef          `cbor:"1,keyasint"`
	Location  RegionName        `cbor:"2,keyasint"` // immutable
	Tags      map[string]string `cbor:"3,keyasint,omitempty"`
	ManagedBy string            `cbor:"4,keyasint,omitempty"`
	Deleting  bool              `cbor:"5,keyasint,omitempty"` // no resources can be added; its contents are deleted, then the group
	Operation OperationID       `cbor:"6,keyasint,omitempty"` // of the deletion
	ETag      uint64            `cbor:"7,keyasint"`
	Created   time.Time         `cbor:"8,keyasint,omitzero"`
	Updated   time.Time         `cbor:"9,keyasint,omitzero"`
	CreatedBy string            `cbor:"10,keyasint,omitempty"`
	UpdatedBy string            `cbor:"11,keyasint,omitempty"`
}

const maxDisplay = 256

// Validate checks the rules that do not depend on other rows.
func (t *Tenant) Validate() error {
	var f faults
	f.id("id", string(t.ID))
	f.text("name", t.Name, maxDisplay)
	return f.err()
}

// Validate checks the rules that do not depend on other rows.
func (s *Subscription) Validate() error {
	var f faults
	f.id("id", string(s.ID))
	f.id("tenant", string(s.Tenant))
	f.text("name", s.Name, maxDisplay)
	return f.err()
}

func (f *faults) group(r GroupRef) {
	f.id("subscription", string(r.Subscription))
	f.unless(validGroup(string(r.Group)), "resourceGroup", ruleGroup)
}

// Validate checks the rules that do not depend on other rows.
func (r GroupRef) Validate() error {
	var f faults
	f.group(r)
	return f.err()
}

// Validate checks the rules that do not depend on other rows.
func (g *ResourceGroup) Validate() error {
	var f faults
	f.group(g.Ref)
	f.region("location", g.Location)
	f.text("managedBy", g.ManagedBy, MaxScope)
	f.tags(g.Tags)
	return f.err()
}

// CheckUpdate returns ErrImmutable if g changes an immutable field of old.
func (g *ResourceGroup) CheckUpdate(old *ResourceGroup) error {
	f := faults{kind: ErrImmutable}
	f.same(g.Location == old.Location, "location")
	f.same(old.ManagedBy == "" || g.ManagedBy == old.ManagedBy, "managedBy")
	return f.err()
}
