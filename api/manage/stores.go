package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
	"loggia/gallery"
)

// StoreAdmin lists, drains and removes stores.
type StoreAdmin interface {
	Stores(ctx context.Context, region string) ([]v1.StoreStatus, error)
	Store(ctx context.Context, region, name string) (v1.StoreStatus, error)
	SetDraining(ctx context.Context, region, name string, draining bool) error
	RemoveStore(ctx context.Context, region, name string, r v1.StoreRemoval) (v1.StoreRemoved, error)
}

// ListStores serves GET /v1/stores.
func (h *Handler) ListStores(r *http.Request) (v1.List[v1.StoreStatus], error) {
	all, err := h.s.Cluster.Stores(r.Context(), r.URL.Query().Get("region"))
	return list(all), err
}

// GetStore serves GET /v1/stores/{region}/{name}.
func (h *Handler) GetStore(r *http.Request) (v1.StoreStatus, error) {
	return h.s.Cluster.Store(r.Context(), r.PathValue("region"), r.PathValue("name"))
}

// DrainStore serves POST /v1/stores/{region}/{name}/drain.
func (h *Handler) DrainStore(r *http.Request) error {
	return h.s.Cluster.SetDraining(r.Context(), r.PathValue("region"), r.PathValue("name"), true)
}

// CancelDrain serves DELETE /v1/stores/{region}/{name}/drain.
func (h *Handler) CancelDrain(r *http.Request) error {
	return h.s.Cluster.SetDraining(r.Context(), r.PathValue("region"), r.PathValue("name"), false)
}

// RemoveStore serves DELETE /v1/stores/{region}/{name}.
func (h *Handler) RemoveStore(r *http.Request) (out v1.StoreRemoved, err error) {
	q := r.URL.Query()
	for _, name := range []string{"lost", "force"} {
		if v := q.Get(name); q.Has(name) && v != "true" && v != "false" {
			return out, &gallery.Error{Kind: gallery.ErrInvalid, Field: name, Message: "must be true or false"}
		}
	}
	removal := v1.StoreRemoval{Lost: q.Get("lost") == "true", Force: q.Get("force") == "true"}
	return h.s.Cluster.RemoveStore(r.Context(), r.PathValue("region"), r.PathValue("name"), removal)
}
