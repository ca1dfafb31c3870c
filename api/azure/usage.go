package azure

import (
	"context"

	"loggia/api/v1"
	"loggia/gallery"
)

type usageService interface {
	Usage(context.Context, gallery.SubscriptionID, gallery.RegionName) ([]v1.Usage, error)
}

func (h *handler) listUsages(r *request) (answer, error) {
	region, err := r.location(r.vars["location"])
	if err != nil {
		return answer{}, err
	}
	usages, err := h.o.Services.Usage.Usage(r.Context(), r.sub(), region)
	var out page
	for _, u := range usages {
		if u.Limit == gallery.Unlimited { // ARM has no value for that
			continue
		}
		if gallery.QuotaName(u.Name).InBytes() { // ARM's only unit is a 32-bit count
			u.Name, u.Description, u.Current, u.Limit = u.Name+"GB", u.Description+" (GB)", wholeGiB(u.Current), wholeGiB(u.Limit)
		}
		out.Value = append(out.Value, map[string]any{"unit": "Count", "currentValue": u.Current, "limit": u.Limit,
			"name": map[string]any{"value": u.Name, "localizedValue": u.Description}})
	}
	return ok(out), err
}
