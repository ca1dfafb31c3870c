package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// UsageService is what the routes of quotas, costs and estimates need.
type UsageService interface {
	Usage(context.Context, gallery.SubscriptionID, gallery.RegionName) ([]v1.Usage, error)
	Quotas(context.Context) []v1.Quota
	PutQuota(context.Context, v1.Quota) (v1.Quota, error)
	RemoveQuota(context.Context, v1.Quota) error
	Prices(context.Context) v1.Prices
	PutPrices(context.Context, v1.Prices) (v1.Prices, error)
	Cost(context.Context, gallery.SubscriptionID, v1.CostQuery) (v1.Cost, error)
	Estimate(context.Context, gallery.VersionRef, resource.Change[gallery.ImageVersion], v1.EstimateRequest) (v1.Estimate, error)
}

func (h *handler) usage() {
	h.read("/v1/usage", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		rows, err := h.s.Usage.Usage(r.Context(), resource.ScopeOf(r.Context()).Subscription, gallery.RegionName(r.URL.Query().Get("region")))
		return list(rows), err
	})
	h.read("/v1/quotas", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		return list(h.s.Usage.Quotas(r.Context())), nil
	})
	h.write("PUT", "/v1/quotas", decoding(func(r *http.Request, in v1.Quota) (any, error) { return h.s.Usage.PutQuota(r.Context(), in) }))
	h.write("DELETE", "/v1/quotas", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		q := r.URL.Query()
		return nil, h.s.Usage.RemoveQuota(r.Context(), v1.Quota{Name: q.Get("name"), Subscription: q.Get("subscriptionId"), Region: q.Get("region")})
	})
	h.read("/v1/prices", func(_ http.ResponseWriter, r *http.Request) (any, error) { return h.s.Usage.Prices(r.Context()), nil })
	h.write("PUT", "/v1/prices", decoding(func(r *http.Request, in v1.Prices) (any, error) { return h.s.Usage.PutPrices(r.Context(), in) }))
	h.read("/v1/cost", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		q := v1.CostQuery{By: r.URL.Query().Get("by"), All: r.URL.Query().Get("all") == "true"}
		if err := cmp.Or(readTimeParam(r, "from", &q.From), readTimeParam(r, "to", &q.To)); err != nil {
			return nil, err
		}
		return h.s.Usage.Cost(r.Context(), resource.ScopeOf(r.Context()).Subscription, q)
	})
	h.preview(versionPath+"/estimate", decoding(func(r *http.Request, in v1.EstimateRequest) (any, error) {
		ref, err := versionRef(r)
		if err != nil {
			return nil, err
		}
		return h.s.Usage.Estimate(r.Context(), ref, func(row *gallery.ImageVersion) error {
			row.Location = cmp.Or(gallery.RegionName(in.Location), row.Location)
			return patchVersion(row, in.VersionPatch)
		}, in)
	}))
}

// preview adds a POST route that changes nothing, so that any node can serve it.
func (h *handler) preview(pattern string, a answer) {
	h.mux.HandleFunc(http.MethodPost, pattern, func(w http.ResponseWriter, r *http.Request) { h.answer(w, r, a) }, h.settled)
}

func readTimeParam(r *http.Request, name string, into *time.Time) error {
	if text := r.URL.Query().Get(name); text != "" && into.UnmarshalText([]byte(text)) != nil {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: name, Message: fmt.Sprintf("%.64q: must be an RFC 3339 time", text)}
	}
	return nil
}
