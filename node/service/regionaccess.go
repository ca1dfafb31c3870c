package service

import (
	"cmp"
	"context"
	"strings"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// RestrictRegion sets whether subscriptions need approval for a region.
func (s *Cluster) RestrictRegion(ctx context.Context, region string, restricted bool) error {
	_, err := s.propose(ctx, &command.RegionRestrict{Region: gallery.NormalizeRegion(region), Restricted: restricted})
	return err
}

// RegionAccess lists the restricted regions with the state of one subscription's request.
func (s *Cluster) RegionAccess(_ context.Context, sub gallery.SubscriptionID) (out []resource.RegionAccess, _ error) {
	v := s.o.State.View()
	for _, region := range v.Regions() {
		if region.Restricted {
			none := &gallery.RegionAccess{Region: region.Name, Subscription: sub, State: "NotRequested"}
			out = append(out, withSubscriptionName(v, cmp.Or(v.RegionAccess(region.Name, sub), none)))
		}
	}
	return out, nil
}

// RegionRequests lists the requests of all subscriptions.
func (s *Cluster) RegionRequests(context.Context) (out []resource.RegionAccess, _ error) {
	v := s.o.State.View()
	for _, row := range v.RegionAccesses() {
		out = append(out, withSubscriptionName(v, row))
	}
	return out, nil
}

// PutRegionAccess records a request or a decision. The subscription is an id or a name.
func (s *Cluster) PutRegionAccess(ctx context.Context, in gallery.RegionAccess) (resource.RegionAccess, error) {
	v := s.o.State.View()
	name := string(in.Subscription)
	sub := gallery.SubscriptionID(strings.ToLower(name))
	if !gallery.ValidID(string(sub)) {
		var ids []gallery.SubscriptionID
		for _, row := range v.Subscriptions("") {
			if strings.EqualFold(row.Name, name) {
				ids = append(ids, row.ID)
			}
		}
		var err error
		if sub, err = onlyMatch("subscription", name, "loggia acl subscription list", ids); err != nil {
			return resource.RegionAccess{}, err
		}
	}
	in.Region = gallery.NormalizeRegion(string(in.Region))
	in.Subscription = sub
	row, err := put[gallery.RegionAccess](ctx, s.core, &command.RegionAccessPut{Access: in})
	return withSubscriptionName(v, &row), err
}

func withSubscriptionName(v *state.View, a *gallery.RegionAccess) resource.RegionAccess {
	out := resource.RegionAccess{RegionAccess: *a}
	if sub := v.Subscription(a.Subscription); sub != nil {
		out.SubscriptionName = sub.Name
	}
	return out
}
