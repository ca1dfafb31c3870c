package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindTenantPut          Kind = 130
	KindSubscriptionPut    Kind = 131
	KindSubscriptionDelete Kind = 132
	KindGroupPut           Kind = 140
	KindGroupDelete        Kind = 141
	KindGroupSweep         Kind = 142
)

var tenancyDefs = []Def{
	declare[TenantPut, gallery.Tenant]("tenant.put", feature.Tenancy, byUser),
	declare[SubscriptionPut, gallery.Subscription]("subscription.put", feature.Tenancy, byUser),
	declare[SubscriptionDelete, noValue]("subscription.delete", feature.Tenancy, byUser),
	declare[GroupPut, gallery.ResourceGroup]("group.put", feature.Tenancy, byUser),
	declare[GroupDelete, GroupDeleted]("group.delete", feature.Tenancy, byUser),
	declare[GroupSweep, GroupDeleted]("group.sweep", feature.Tenancy, byLeader),
}

// TenantPut adds or renames a tenant. Its result is the *gallery.Tenant.
type TenantPut struct {
	Tenant gallery.Tenant `cbor:"1,keyasint"` // apply sets ETag and Created
	If     Precondition   `cbor:"2,keyasint,omitzero"`
}

// SubscriptionPut adds or renames a subscription. Its tenant must exist and cannot change. Its result is the
// *gallery.Subscription.
type SubscriptionPut struct {
	Subscription gallery.Subscription `cbor:"1,keyasint"`
	If           Precondition         `cbor:"2,keyasint,omitzero"`
}

// SubscriptionDelete removes a subscription and its role assignments. It fails with ErrInUse if the subscription is not
// empty, and with ErrNotAllowed for the default subscription.
type SubscriptionDelete struct {
	ID gallery.SubscriptionID `cbor:"1,keyasint"`
	If Precondition           `cbor:"2,keyasint,omitzero"`
}

// GroupPut creates or replaces a resource group. It fails with ErrImmutable if the location changes, and with
// ErrDeleting while the group is being deleted. Its result is the *gallery.ResourceGroup.
type GroupPut struct {
	Group gallery.ResourceGroup `cbor:"1,keyasint"`
	If    Precondition          `cbor:"2,keyasint,omitzero"`
}

// GroupDelete removes a resource group and its contents, at most MaxGroupSweep rows of them. If more remain, the group
// is Deleting and accepts no writes until GroupSweep has removed the rest. If a version is protected until its end of
// life, the command fails with ErrBlockedBeforeEOL and deletes nothing. Its result is *GroupDeleted.
type GroupDelete struct {
	Ref gallery.GroupRef `cbor:"1,keyasint"`
	If  Precondition     `cbor:"2,keyasint,omitzero"`
	// OnlyEmpty makes the command fail with ErrInUse if the group contains a resource. Deployments do not count.
	OnlyEmpty bool `cbor:"3,keyasint,omitempty" since:"18"`
}

// GroupSweep continues the deletion of a resource group. Only the leader proposes it. Its result is *GroupDeleted.
type GroupSweep struct {
	Ref gallery.GroupRef `cbor:"1,keyasint"`
}

// GroupDeleted counts the rows that one command deleted from a resource group. More is set if the group is not empty
// yet.
type GroupDeleted struct {
	Count int  `cbor:"1,keyasint,omitempty"`
	More  bool `cbor:"2,keyasint,omitempty"`
}

// MaxGroupSweep limits the rows that one command deletes from a resource group.
const MaxGroupSweep = 500

func (*TenantPut) Kind() Kind          { return KindTenantPut }
func (*SubscriptionPut) Kind() Kind    { return KindSubscriptionPut }
func (*SubscriptionDelete) Kind() Kind { return KindSubscriptionDelete }
func (*GroupPut) Kind() Kind           { return KindGroupPut }
func (*GroupDelete) Kind() Kind        { return KindGroupDelete }
func (*GroupSweep) Kind() Kind         { return KindGroupSweep }

func (c *TenantPut) Check() error { return c.Tenant.Validate() }

func (c *SubscriptionPut) Check() error { return c.Subscription.Validate() }

func (c *SubscriptionDelete) Check() error { return checkID("id", c.ID) }

func (c *GroupPut) Check() error { return c.Group.Validate() }

func (c *GroupDelete) Check() error { return c.Ref.Validate() }

func (c *GroupSweep) Check() error { return c.Ref.Validate() }

func (c *SubscriptionPut) Action(Resolver) Action {
	return subscriptionTarget(c.Subscription.ID).write()
}

func (c *SubscriptionDelete) Action(Resolver) Action { return subscriptionTarget(c.ID).delete() }

func (c *GroupPut) Action(Resolver) Action { return groupTarget(c.Group.Ref).write() }

func (c *GroupDelete) Action(Resolver) Action { return groupTarget(c.Ref).delete() }

func (c *TenantPut) Action(Resolver) Action { return identityTarget("tenants", c.Tenant.ID).write() }
