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
	v := s.o.State.View()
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
			u := v1.Usage{
				Region:      string(r.Name),
				Name:        string(t.Name),
				Description: t.Display,
				Unit:        "Count",
				Current:     v.QuotaUsed(t.Name, sub, r.Name),
			}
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
		return "", &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Field:   field,
			Message: fmt.Sprintf("%.80q is not a region of this cluster", name),
		}
	}
	return region, nil
}

// Quotas lists the overrides of default limits.
func (s *Usage) Quotas(context.Context) ([]gallery.Quota, error) {
	return values(s.o.State.View().Quotas()), nil
}

// PutQuota overrides a default limit. Existing resources above the new limit stay.
func (s *Usage) PutQuota(ctx context.Context, q gallery.Quota) (_ gallery.Quota, err error) {
	if q.Key, err = quotaKey(q.Key); err != nil {
		return q, err
	}
	return put[gallery.Quota](ctx, s.core, &command.QuotaPut{Quota: q})
}

// RemoveQuota removes an override.
func (s *Usage) RemoveQuota(ctx context.Context, key gallery.QuotaKey) error {
	key, err := quotaKey(key)
	if err == nil {
		_, err = s.propose(ctx, &command.QuotaRemove{Key: key})
	}
	return err
}

// quotaKey normalizes the spelling of a key.
func quotaKey(in gallery.QuotaKey) (gallery.QuotaKey, error) {
	t, err := gallery.FindQuotaType(string(in.Name))
	return gallery.QuotaKey{
		Name:         t.Name,
		Subscription: gallery.SubscriptionID(strings.ToLower(string(in.Subscription))),
		Region:       gallery.NormalizeRegion(string(in.Region)),
	}, err
}
