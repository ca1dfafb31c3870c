package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
)

// SiteService pauses regions, and spreads their replicas over their stores.
type SiteService interface {
	SetRegionPaused(ctx context.Context, region string, paused bool) (v1.Steered, error)
	Spread(ctx context.Context, region string) (v1.Spread, error)
	StartSpread(ctx context.Context, region string) (v1.Spread, error)
	CancelSpread(ctx context.Context, region string) error
}

// PauseRegion serves POST /v1/regions/{region}/pause.
func (h *Handler) PauseRegion(r *http.Request) (v1.Steered, error) {
	return h.s.Cluster.SetRegionPaused(r.Context(), r.PathValue("region"), true)
}

// ResumeRegion serves POST /v1/regions/{region}/resume.
func (h *Handler) ResumeRegion(r *http.Request) (v1.Steered, error) {
	return h.s.Cluster.SetRegionPaused(r.Context(), r.PathValue("region"), false)
}

// GetSpread serves GET /v1/regions/{region}/spread.
func (h *Handler) GetSpread(r *http.Request) (v1.Spread, error) {
	return h.s.Cluster.Spread(r.Context(), r.PathValue("region"))
}

// StartSpread serves POST /v1/regions/{region}/spread.
func (h *Handler) StartSpread(r *http.Request) (v1.Spread, error) {
	return h.s.Cluster.StartSpread(r.Context(), r.PathValue("region"))
}

// CancelSpread serves DELETE /v1/regions/{region}/spread.
func (h *Handler) CancelSpread(r *http.Request) error {
	return h.s.Cluster.CancelSpread(r.Context(), r.PathValue("region"))
}
