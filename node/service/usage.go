package service

import (
	"context"
	"fmt"
	"strings"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Usage returns the quotas of a subscription in one region, or in all if the name is empty.
func (s *Usage) Usage(_ context.Context, sub gallery.SubscriptionID, region gallery.RegionName) ([]v1.Usage, error) {
	v := s.o.State()
	region, err := optionalRegion(v, string(region), "region")
	if err != nil {
		return nil, err
	}
	var out []v1.Usage
	for _, r := range v.Regions() {
		if region != "" && r.Name != region {
			continue
		}
		for _, t := range gallery.QuotaTypes() {
			u := v1.Usage{Region: string(r.Name), Name: string(t.Name), Description: t.Display, Unit: "Count",
				Current: v.QuotaUsed(t.Name, sub, r.Name)}
			u.Limit, _ = v.QuotaLimit(t.Name, sub, r.Name)
			if t.Name.InBytes() {
				u.Unit = "Bytes"
			}
			out = append(out, u)
		}
	}
	return out, nil
}

// optionalRegion normalizes the name of a region that must exist unless the name is empty.
func optionalRegion(v *state.View, name, field string) (gallery.RegionName, error) {
	region := gallery.NormalizeRegion(name)
	if name != "" && v.Region(region) == nil {
		return "", &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: fmt.Sprintf("%.80q is not a region of this cluster", name)}
	}
	return region, nil
}

// Quotas lists the overrides of default limits.
func (s *Usage) Quotas(context.Context) (out []v1.Quota) {
	for _, q := range s.o.State().Quotas() {
		out = append(out, toQuota(*q))
	}
	return out
}

// PutQuota overrides a default limit. Existing resources above the new limit stay.
func (s *Usage) PutQuota(ctx context.Context, in v1.Quota) (v1.Quota, error) {
	key, err := quotaKey(in)
	if err != nil {
		return v1.Quota{}, err
	}
	row, err := put[gallery.Quota](ctx, s.core, &command.QuotaPut{Quota: gallery.Quota{Key: key, Limit: in.Limit}})
	return toQuota(row), err
}

// RemoveQuota removes an override.
func (s *Usage) RemoveQuota(ctx context.Context, in v1.Quota) error {
	key, err := quotaKey(in)
	if err == nil {
		_, err = s.propose(ctx, &command.QuotaRemove{Key: key})
	}
	return err
}

func quotaKey(in v1.Quota) (gallery.QuotaKey, error) {
	t, err := gallery.FindQuotaType(in.Name)
	return gallery.QuotaKey{Name: t.Name, Subscription: gallery.SubscriptionID(strings.ToLower(in.Subscription)),
		Region: gallery.NormalizeRegion(in.Region)}, err
}

func toQuota(q gallery.Quota) v1.Quota {
	return v1.Quota{Name: string(q.Key.Name), Subscription: string(q.Key.Subscription), Region: string(q.Key.Region), Limit: q.Limit}
}
