package service

import (
	"cmp"
	"context"

	"loggia/api/resource"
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

// Subscription returns one subscription.
func (s *Directory) Subscription(_ context.Context, id gallery.SubscriptionID) (gallery.Subscription, error) {
	return found(s.o.State.View().Subscription(id), "get subscription", string(id))
}

// RegionRows lists the regions without their stores and status.
func (s *Directory) RegionRows(context.Context) ([]gallery.Region, error) {
	return values(s.o.State.View().Regions()), nil
}

// currentSubscription returns the subscription of the request's scope, or else the cluster's default.
func (s *core) currentSubscription(ctx context.Context, v *state.View) (gallery.SubscriptionID, error) {
	c, err := s.defaults(v)
	if err != nil {
		return "", err
	}
	return cmp.Or(resource.ScopeOf(ctx).Subscription, c.Subscription), nil
}
