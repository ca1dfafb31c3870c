package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
)

// Collecting is what the routes of garbage collection and expiry need.
type Collecting interface {
	// Collections returns the state of garbage collection in a region's store. An empty name means all.
	Collections(ctx context.Context, region, store string) (v1.Collections, error)
	Collect(ctx context.Context, r v1.CollectRequest) (v1.Collecting, error)
	SwitchCollection(ctx context.Context, off bool) error
	HoldExpiry(ctx context.Context, in v1.HoldExpiryRequest) error
	ResumeExpiry(ctx context.Context, in v1.ResumeExpiryRequest) error
	ResumeDownloads(ctx context.Context) error
}

// GetGC serves GET /v1/collections.
func (h *Handler) GetGC(r *http.Request) (v1.Collections, error) {
	return h.s.Cluster.Collections(r.Context(), r.URL.Query().Get("region"), r.URL.Query().Get("store"))
}

// StartGC serves POST /v1/collections.
func (h *Handler) StartGC(r *http.Request, in v1.CollectRequest) (v1.Collecting, error) {
	return h.s.Cluster.Collect(r.Context(), in)
}

// SwitchGC serves POST /v1/collections/switch.
func (h *Handler) SwitchGC(r *http.Request, in v1.CollectionSwitch) error {
	return h.s.Cluster.SwitchCollection(r.Context(), in.Off)
}
