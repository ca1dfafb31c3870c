package service

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Tenants lists all tenants, without filtering by caller.
func (s *Directory) Tenants(context.Context) ([]gallery.Tenant, error) {
	return values(s.o.State.View().Tenants()), nil
}

// Subscriptions lists all subscriptions, without filtering by caller.
func (s *Directory) Subscriptions(context.Context) ([]gallery.Subscription, error) {
	return values(s.o.State.View().Subscriptions("")), nil
}

func (s *Directory) Subscription(_ context.Context, id gallery.SubscriptionID) (gallery.Subscription, error) {
	return found(s.o.State.View().Subscription(id), "get subscription", string(id))
}

// RegionRows lists the regions without their stores and status.
func (s *Directory) RegionRows(context.Context) ([]gallery.Region, error) {
	return values(s.o.State.View().Regions()), nil
}

// Locations lists the regions to offer for new resources, which are all but those of witnesses.
func (s *Directory) Locations(context.Context) ([]gallery.Region, error) {
	v := s.o.State.View()
	return slices.DeleteFunc(values(v.Regions()), func(r gallery.Region) bool { return v.WitnessRegion(r.Name) }), nil
}

// currentSubscription returns the subscription of the request's scope, or else the cluster's default.
func (s *core) currentSubscription(ctx context.Context, v *state.View) (gallery.SubscriptionID, error) {
	c, err := s.defaults(v)
	if err != nil {
		return "", err
	}
	return cmp.Or(resource.ScopeOf(ctx).Subscription, c.Subscription), nil
}

func (s *Directory) Defaults(context.Context) (gallery.TenantID, gallery.SubscriptionID, error) {
	c, err := s.defaults(s.o.State.View())
	if err != nil {
		return "", "", err
	}
	return c.Tenant, c.Subscription, nil
}

// CreateTenant creates a tenant. An empty id is generated.
func (s *Directory) CreateTenant(ctx context.Context, t gallery.Tenant) (gallery.Tenant, error) {
	t.ID = cmp.Or(t.ID, gallery.TenantID(uuid.NewString()))
	return put[gallery.Tenant](ctx, s.core, &command.TenantPut{Tenant: t, If: command.Precondition{Absent: true}})
}

// CreateSubscription creates a subscription, by default in the default tenant. An empty id is generated.
func (s *Directory) CreateSubscription(ctx context.Context, sub gallery.Subscription) (gallery.Subscription, error) {
	v := s.o.State.View()
	c, err := s.defaults(v)
	if err != nil {
		return sub, err
	}
	sub.Tenant, err = findTenant(v, string(cmp.Or(sub.Tenant, c.Tenant)), func(gallery.TenantID) bool { return true })
	if err != nil {
		return sub, err
	}
	sub.ID = cmp.Or(sub.ID, gallery.SubscriptionID(uuid.NewString()))
	return put[gallery.Subscription](ctx, s.core, &command.SubscriptionPut{Subscription: sub, If: command.Precondition{Absent: true}})
}
