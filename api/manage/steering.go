package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
)

// Steering is what the handlers ask of the node about the traffic between regions.
type Steering interface {
	Limits(ctx context.Context) ([]v1.Limit, error)
	PutLimit(ctx context.Context, r v1.LimitRequest) (v1.Limit, error)
	// RemoveLimit lifts the limit of what the request names; its rate does not count.
	RemoveLimit(ctx context.Context, r v1.LimitRequest) error
	Distances(ctx context.Context) ([]v1.Distance, error)
	PutDistance(ctx context.Context, r v1.DistanceRequest) (v1.Distance, error)
	// RemoveDistance takes back what was said of two regions; the request's distance does not count.
	RemoveDistance(ctx context.Context, r v1.DistanceRequest) error
}

// ListLimits serves GET /v1/limits.
func (h *Handler) ListLimits(r *http.Request) (v1.List[v1.Limit], error) {
	all, err := h.s.Cluster.Limits(r.Context())
	return list(all), err
}

// PutLimit serves PUT /v1/limits.
func (h *Handler) PutLimit(r *http.Request, in v1.LimitRequest) (v1.Limit, error) {
	return h.s.Cluster.PutLimit(r.Context(), in)
}

// DeleteLimit serves DELETE /v1/limits.
func (h *Handler) DeleteLimit(r *http.Request) error {
	q := r.URL.Query()
	return h.s.Cluster.RemoveLimit(r.Context(), v1.LimitRequest{
		From: q.Get("from"), To: q.Get("to"), FromNode: q.Get("fromNode"), ToNode: q.Get("toNode")})
}

// ListDistances serves GET /v1/distances.
func (h *Handler) ListDistances(r *http.Request) (v1.List[v1.Distance], error) {
	all, err := h.s.Cluster.Distances(r.Context())
	return list(all), err
}

// PutDistance serves PUT /v1/distances.
func (h *Handler) PutDistance(r *http.Request, in v1.DistanceRequest) (v1.Distance, error) {
	return h.s.Cluster.PutDistance(r.Context(), in)
}

// DeleteDistance serves DELETE /v1/distances.
func (h *Handler) DeleteDistance(r *http.Request) error {
	q := r.URL.Query()
	return h.s.Cluster.RemoveDistance(r.Context(), v1.DistanceRequest{A: q.Get("a"), B: q.Get("b")})
}

// PauseVersion serves POST .../{v}/pause.
func (h *Handler) PauseVersion(r *http.Request, in v1.PauseRequest) (out v1.Steered, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.Pause(r.Context(), ref, in.Regions)
}

// ResumeVersion serves POST .../{v}/resume.
func (h *Handler) ResumeVersion(r *http.Request, in v1.PauseRequest) (out v1.Steered, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.Resume(r.Context(), ref, in.Regions)
}
