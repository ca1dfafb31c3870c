// Package keys serves the rotation of the cluster's CA and gossip key.
package keys

import (
	"context"
	"log/slog"
	"net/http"

	"loggia/api/authn"
	"loggia/api/authz"
	"loggia/api/respond"
	"loggia/api/v1"
)

// Service is what the handler needs from the node.
type Service interface {
	Status(ctx context.Context) (v1.ClusterKeys, error)
	Rotate(ctx context.Context, principal string, r v1.RotateRequest) (v1.ClusterKeys, error)
}

// Handler serves GET /v1/keys and POST /v1/keys/rotate. onLeader forwards a request to the leader.
func Handler(s Service, guard *authz.Guard, onLeader func(http.Handler) http.Handler, log *slog.Logger) http.Handler {
	reply := func(run func(http.ResponseWriter, *http.Request) (v1.ClusterKeys, error)) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			status, err := run(w, r)
			if err != nil {
				respond.Error(log, w, r, err)
				return
			}
			respond.JSON(w, http.StatusOK, status)
		})
	}
	status := func(_ http.ResponseWriter, r *http.Request) (v1.ClusterKeys, error) { return s.Status(r.Context()) }
	rotate := func(w http.ResponseWriter, r *http.Request) (v1.ClusterKeys, error) {
		var in v1.RotateRequest
		if err := respond.Decode(w, r, &in); err != nil {
			return v1.ClusterKeys{}, err
		}
		principal, _ := authn.From(r.Context())
		return s.Rotate(r.Context(), principal.Actor(), in)
	}
	mux := guard.Mux()
	mux.Handle(http.MethodGet, "/v1/keys", reply(status))
	mux.Handle(http.MethodPost, "/v1/keys/rotate", onLeader(reply(rotate)))
	return mux
}
