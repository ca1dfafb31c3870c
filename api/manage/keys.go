package manage

import (
	"context"
	"net/http"

	"loggia/api/authn"
	"loggia/api/v1"
)

// KeyService rotates the cluster's CA and gossip key.
type KeyService interface {
	Status(ctx context.Context) (v1.ClusterKeys, error)
	Rotate(ctx context.Context, principal string, r v1.RotateRequest) (v1.ClusterKeys, error)
}

// GetClusterKeys serves GET /v1/keys.
func (h *Handler) GetClusterKeys(r *http.Request) (v1.ClusterKeys, error) {
	return h.o.Keys.Status(r.Context())
}

// RotateClusterKey serves POST /v1/keys/rotate.
func (h *Handler) RotateClusterKey(r *http.Request, in v1.RotateRequest) (v1.ClusterKeys, error) {
	principal, _ := authn.From(r.Context())
	return h.o.Keys.Rotate(r.Context(), principal.Actor(), in)
}
