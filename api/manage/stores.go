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

// StoreMeter finds out how much the stores hold.
type StoreMeter interface {
	AddUsage(ctx context.Context, stores []v1.StoreStatus)
}

func (h *Handler) ListStores(r *http.Request) (v1.List[v1.StoreStatus], error) {
	q := r.URL.Query()
	usage := q.Get("usage")
	if q.Has("usage") && usage != "true" && usage != "false" {
		return v1.List[v1.StoreStatus]{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "usage", Message: "must be true or false"}
	}
	all, err := h.s.Cluster.Stores(r.Context(), q.Get("region"))
	if usage == "true" && h.s.Meter != nil {
		h.s.Meter.AddUsage(r.Context(), all)
	}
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

// Collecting is the service behind the routes for garbage collection and expiry. It also resumes downloads and
// dismisses lost changes after a recovery.
type Collecting interface {
	// Collections returns the state of garbage collection in a region's store. An empty region or store selects all of them.
	Collections(ctx context.Context, region, store string) (v1.Collections, error)
	Collect(ctx context.Context, r v1.CollectRequest) (v1.Collecting, error)
	SwitchCollection(ctx context.Context, off bool) error
	HoldExpiry(ctx context.Context, in v1.HoldExpiryRequest) error
	ResumeExpiry(ctx context.Context, in v1.ResumeExpiryRequest) error
	ResumeDownloads(ctx context.Context) error
	DismissLaterChanges(ctx context.Context, in v1.DismissRequest) error
}

func (h *Handler) GetGC(r *http.Request) (v1.Collections, error) {
	return h.s.Cluster.Collections(r.Context(), r.URL.Query().Get("region"), r.URL.Query().Get("store"))
}

func (h *Handler) StartGC(r *http.Request, in v1.CollectRequest) (v1.Collecting, error) {
	return h.s.Cluster.Collect(r.Context(), in)
}

func (h *Handler) SwitchGC(r *http.Request, in v1.CollectionSwitch) error {
	return h.s.Cluster.SwitchCollection(r.Context(), in.Off)
}
