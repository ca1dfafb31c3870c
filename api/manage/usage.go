package manage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"loggia/api/resource"
	"loggia/api/sample"
	"loggia/api/v1"
	"loggia/gallery"
)

// UsageService is what the routes of quotas, costs and estimates need.
type UsageService interface {
	Usage(context.Context, gallery.SubscriptionID, gallery.RegionName) ([]v1.Usage, error)
	Quotas(context.Context) ([]gallery.Quota, error)
	PutQuota(context.Context, gallery.Quota) (gallery.Quota, error)
	RemoveQuota(context.Context, gallery.QuotaKey) error
	Prices(context.Context) (gallery.PriceTable, error)
	PutPrices(context.Context, gallery.PriceTable) (gallery.PriceTable, error)
	Cost(context.Context, gallery.SubscriptionID, v1.CostQuery) (v1.Cost, error)
	Estimate(context.Context, gallery.VersionRef, resource.Change[gallery.ImageVersion], v1.EstimateRequest) (v1.Estimate, error)
}

func (h *Handler) ListUsage(r *http.Request) (v1.List[v1.Usage], error) {
	region := gallery.RegionName(r.URL.Query().Get("region"))
	all, err := h.s.Usage.Usage(r.Context(), resource.ScopeOf(r.Context()).Subscription, region)
	return list(all), err
}

func (h *Handler) ListQuotas(r *http.Request) (v1.List[v1.Quota], error) {
	all, err := h.s.Usage.Quotas(r.Context())
	return list(each(all, showQuota)), err
}

func (h *Handler) PutQuota(r *http.Request, in v1.Quota) (v1.Quota, error) {
	row, err := h.s.Usage.PutQuota(r.Context(), gallery.Quota{Key: quotaKey(in.Name, in.Subscription, in.Region), Limit: in.Limit})
	return showQuota(row), err
}

func (h *Handler) DeleteQuota(r *http.Request) error {
	q := r.URL.Query()
	return h.s.Usage.RemoveQuota(r.Context(), quotaKey(q.Get("name"), q.Get("subscriptionId"), q.Get("region")))
}

func (h *Handler) GetPrices(r *http.Request) (v1.Prices, error) {
	row, err := h.s.Usage.Prices(r.Context())
	return showPrices(row), err
}

func (h *Handler) PutPrices(r *http.Request, in v1.Prices) (v1.Prices, error) {
	table, err := parsePrices(in)
	if err == nil {
		table, err = h.s.Usage.PutPrices(r.Context(), table)
	}
	return showPrices(table), err
}

func (h *Handler) GetCost(r *http.Request) (out v1.Cost, err error) {
	q := v1.CostQuery{By: strings.ToLower(r.URL.Query().Get("by")), All: r.URL.Query().Get("all") == "true"}
	if err := cmp.Or(readTimeParam(r, "from", &q.From), readTimeParam(r, "to", &q.To)); err != nil {
		return out, err
	}
	return h.s.Usage.Cost(r.Context(), resource.ScopeOf(r.Context()).Subscription, q)
}

// EstimateVersion serves POST .../{v}/estimate.
func (h *Handler) EstimateVersion(r *http.Request, in v1.EstimateRequest) (out v1.Estimate, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	in.Sample = r.Header.Get(sample.Header)
	return h.s.Usage.Estimate(r.Context(), ref, func(row *gallery.ImageVersion) error {
		row.Location = cmp.Or(gallery.RegionName(in.Location), row.Location)
		return patchVersion(row, in.VersionPatch)
	}, in)
}

func readTimeParam(r *http.Request, name string, into *time.Time) error {
	if text := r.URL.Query().Get(name); text != "" && into.UnmarshalText([]byte(text)) != nil {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: name, Message: fmt.Sprintf("%.64q: must be an RFC 3339 time", text)}
	}
	return nil
}

func quotaKey(name, subscription, region string) gallery.QuotaKey {
	return gallery.QuotaKey{
		Name:         gallery.QuotaName(name),
		Subscription: gallery.SubscriptionID(subscription),
		Region:       gallery.RegionName(region),
	}
}

func showQuota(q gallery.Quota) v1.Quota {
	return v1.Quota{Name: string(q.Key.Name), Subscription: string(q.Key.Subscription), Region: string(q.Key.Region), Limit: q.Limit}
}

func showPrices(t gallery.PriceTable) v1.Prices {
	return v1.Prices{Currency: t.Currency,
		Storage: each(t.Storage, func(p gallery.StoragePrice) v1.StoragePrice {
			return v1.StoragePrice{Class: string(p.Class), Region: string(p.Region), Price: float64(p.Price) / gallery.PriceUnit}
		}),
		Egress: each(t.Egress, func(p gallery.EgressPrice) v1.EgressPrice {
			return v1.EgressPrice{From: string(p.From), To: string(p.To), Price: float64(p.Price) / gallery.PriceUnit}
		})}
}

func parsePrices(in v1.Prices) (t gallery.PriceTable, err error) {
	amount := func(price float64) int64 {
		n := math.Round(price * gallery.PriceUnit)
		if err == nil && (n < 0 || n > gallery.MaxPrice || n/gallery.PriceUnit != price) {
			err = &gallery.Error{Kind: gallery.ErrInvalid,
				Message: fmt.Sprintf("price %v: must be 0 to 1000000, with at most 6 decimals", price)}
		}
		return int64(n)
	}
	t.Currency = in.Currency
	for _, p := range in.Storage {
		t.Storage = append(t.Storage,
			gallery.StoragePrice{Class: storageClass(p.Class), Region: gallery.RegionName(p.Region), Price: amount(p.Price)})
	}
	for _, p := range in.Egress {
		t.Egress = append(t.Egress,
			gallery.EgressPrice{From: gallery.RegionName(p.From), To: gallery.RegionName(p.To), Price: amount(p.Price)})
	}
	return t, err
}
