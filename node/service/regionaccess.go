package service

import (
	"cmp"
	"context"
	"strings"

	"loggia/api/v1"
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
func (s *Cluster) RegionAccess(sub gallery.SubscriptionID) (out []v1.RegionAccess) {
	v := s.o.State()
	for _, region := range v.Regions() {
		if region.Restricted {
			none := &gallery.RegionAccess{Region: region.Name, Subscription: sub, State: "NotRequested"}
			out = append(out, toRegionAccess(v, cmp.Or(v.RegionAccess(region.Name, sub), none)))
		}
	}
	return out
}

// RegionRequests lists the requests of all subscriptions.
func (s *Cluster) RegionRequests() (out []v1.RegionAccess) {
	v := s.o.State()
	for _, row := range v.RegionAccesses() {
		out = append(out, toRegionAccess(v, row))
	}
	return out
}

// PutRegionAccess records a request or a decision. The subscription is an id or a name.
func (s *Cluster) PutRegionAccess(ctx context.Context, in v1.RegionAccess) (v1.RegionAccess, error) {
	v := s.o.State()
	sub := gallery.SubscriptionID(strings.ToLower(in.Subscription))
	if !gallery.ValidID(string(sub)) {
		var ids []gallery.SubscriptionID
		for _, row := range v.Subscriptions("") {
			if strings.EqualFold(row.Name, in.Subscription) {
				ids = append(ids, row.ID)
			}
		}
		var err error
		if sub, err = onlyMatch("subscription", in.Subscription, "loggia acl subscription list", ids); err != nil {
			return v1.RegionAccess{}, err
		}
	}
	row, err := put[gallery.RegionAccess](ctx, s.core, &command.RegionAccessPut{Access: gallery.RegionAccess{
		Region: gallery.NormalizeRegion(in.Region), Subscription: sub, State: gallery.RegionAccessState(in.State), Reason: in.Reason}})
	return toRegionAccess(v, &row), err
}

func toRegionAccess(v *state.View, a *gallery.RegionAccess) v1.RegionAccess {
	out := v1.RegionAccess{Region: string(a.Region), Subscription: string(a.Subscription), State: string(a.State),
		Reason: a.Reason, Updated: a.Updated}
	if sub := v.Subscription(a.Subscription); sub != nil {
		out.SubscriptionName = sub.Name
	}
	return out
}
