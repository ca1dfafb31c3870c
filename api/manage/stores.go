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

func (h *handler) stores() {
	const store = "/v1/stores/{region}/{name}"
	h.read("/v1/stores", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		all, err := h.s.Cluster.Stores(r.Context(), r.URL.Query().Get("region"))
		return list(all), err
	})
	h.read(store, func(_ http.ResponseWriter, r *http.Request) (any, error) {
		return h.s.Cluster.Store(r.Context(), r.PathValue("region"), r.PathValue("name"))
	})
	drain := func(_ http.ResponseWriter, r *http.Request) (any, error) {
		return nil, h.s.Cluster.SetDraining(r.Context(), r.PathValue("region"), r.PathValue("name"), r.Method == http.MethodPost)
	}
	h.write("POST", store+"/drain", drain)
	h.write("DELETE", store+"/drain", drain)
	h.write("DELETE", store, func(_ http.ResponseWriter, r *http.Request) (any, error) {
		q := r.URL.Query()
		for _, name := range []string{"lost", "force"} {
			if v := q.Get(name); q.Has(name) && v != "true" && v != "false" {
				return nil, &gallery.Error{Kind: gallery.ErrInvalid, Field: name, Message: "must be true or false"}
			}
		}
		removal := v1.StoreRemoval{Lost: q.Get("lost") == "true", Force: q.Get("force") == "true"}
		return h.s.Cluster.RemoveStore(r.Context(), r.PathValue("region"), r.PathValue("name"), removal)
	})
}
