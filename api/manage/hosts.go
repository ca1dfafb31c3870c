package manage

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// HostService is what the host routes need. It checks the caller's rights on a host's scope, and on the two lists.
type HostService interface {
	RolloutService
	AddHost(context.Context, v1.HostRequest) (v1.Host, error)
	Host(ctx context.Context, name string) (v1.Host, error)
	PatchHost(ctx context.Context, name string, w resource.Write, patch v1.HostPatch) (v1.Host, error)
	DeleteHost(ctx context.Context, name string, w resource.Write) error
	Hosts(context.Context, v1.HostQuery) (v1.HostList, error)
	Rollouts(context.Context, v1.HostQuery) ([]v1.Rollout, error)
	StrandedHosts(context.Context, v1.StrandedQuery) (v1.StrandedHosts, error)
	ImageHolders(context.Context, gallery.ImageRef) (v1.Holders, error)
	VersionHolders(context.Context, gallery.VersionRef) (v1.Holders, error)

	CreateHostJoinToken(context.Context, v1.HostJoinTokenRequest) (v1.HostJoinToken, error)
	HostJoinTokens(context.Context) ([]v1.HostJoinToken, error)
	RevokeHostJoinToken(context.Context, gallery.TokenID) error
	JoinHost(context.Context, v1.HostJoinRequest) (v1.HostJoinResult, error)
}

func hostName(r *http.Request) (string, error) { return r.PathValue("host"), nil }

// AddHost serves POST /v1/hosts.
func (h *Handler) AddHost(r *http.Request, in v1.HostRequest) (v1.Host, error) {
	return h.s.Hosts.AddHost(r.Context(), in)
}

// GetHost serves GET /v1/hosts/{host}.
func (h *Handler) GetHost(r *http.Request) (v1.Host, error) {
	return h.s.Hosts.Host(r.Context(), r.PathValue("host"))
}

// PatchHost serves PATCH /v1/hosts/{host}.
func (h *Handler) PatchHost(r *http.Request, in v1.HostPatch) (v1.Host, error) {
	name, write, err := parseWrite(r, hostName)
	if err != nil {
		return v1.Host{}, err
	}
	return h.s.Hosts.PatchHost(r.Context(), name, write, in)
}

// DeleteHost serves DELETE /v1/hosts/{host}.
func (h *Handler) DeleteHost(r *http.Request) error { return remove(r, hostName, h.s.Hosts.DeleteHost) }

// ListHosts serves GET /v1/hosts.
func (h *Handler) ListHosts(r *http.Request) (v1.HostList, error) {
	return get(r, hostQuery, h.s.Hosts.Hosts, unchanged)
}

// ListRollouts serves GET /v1/rollouts.
func (h *Handler) ListRollouts(r *http.Request) (v1.List[v1.Rollout], error) {
	return get(r, hostQuery, h.s.Hosts.Rollouts, list)
}

// ListStrandedHosts serves GET /v1/stranded-hosts.
func (h *Handler) ListStrandedHosts(r *http.Request) (v1.StrandedHosts, error) {
	q := r.URL.Query()
	return h.s.Hosts.StrandedHosts(r.Context(), v1.StrandedQuery{CA: q.Get("ca"), Node: q.Get("node"), Region: q.Get("region")})
}

// CountImageHolders serves GET .../images/{i}/hosts.
func (h *Handler) CountImageHolders(r *http.Request) (v1.Holders, error) {
	return get(r, imageRef, h.s.Hosts.ImageHolders, unchanged)
}

// CountVersionHolders serves GET .../versions/{v}/hosts.
func (h *Handler) CountVersionHolders(r *http.Request) (v1.Holders, error) {
	return get(r, versionRef, h.s.Hosts.VersionHolders, unchanged)
}

// CreateHostJoinToken serves POST /v1/host-join-tokens.
func (h *Handler) CreateHostJoinToken(r *http.Request, in v1.HostJoinTokenRequest) (v1.HostJoinToken, error) {
	return h.s.Hosts.CreateHostJoinToken(r.Context(), in)
}

// ListHostJoinTokens serves GET /v1/host-join-tokens.
func (h *Handler) ListHostJoinTokens(r *http.Request) (v1.List[v1.HostJoinToken], error) {
	tokens, err := h.s.Hosts.HostJoinTokens(r.Context())
	return list(tokens), err
}

// RevokeHostJoinToken serves DELETE /v1/host-join-tokens/{id}.
func (h *Handler) RevokeHostJoinToken(r *http.Request) error {
	return h.s.Hosts.RevokeHostJoinToken(r.Context(), gallery.TokenID(r.PathValue("id")))
}

// JoinHost serves POST /v1/agent/join.
func (h *Handler) JoinHost(r *http.Request, in v1.HostJoinRequest) (v1.HostJoinResult, error) {
	return h.s.Hosts.JoinHost(r.Context(), in)
}

func unchanged[T any](value T) T { return value }

func hostQuery(r *http.Request) (v1.HostQuery, error) {
	values := r.URL.Query()
	q := v1.HostQuery{
		Image:  values.Get("image"),
		State:  values.Get("state"),
		Search: values.Get("search"),
		After:  values.Get("after"),
		Labels: map[string]string{},
	}
	invalid := func(field, value, rule string) error {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: fmt.Sprintf("%.200q %s", value, rule)}
	}
	for _, label := range values["label"] {
		key, value, ok := strings.Cut(label, "=")
		if _, repeated := q.Labels[key]; !ok || repeated {
			return q, invalid("label", label, "must be KEY=VALUE, with each key only once")
		}
		q.Labels[key] = value
	}
	if text := values.Get("limit"); text != "" {
		var err error
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 {
			return q, invalid("limit", text, "must be a positive number")
		}
	}
	return q, nil
}
