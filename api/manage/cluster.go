package manage

import (
	"net/http"

	"loggia/api/v1"
	"loggia/gallery"
)

// ListRegions serves GET /v1/regions.
func (h *Handler) ListRegions(r *http.Request) (v1.List[v1.Region], error) {
	all, err := h.s.Cluster.Regions(r.Context())
	return list(all), err
}

// GetRegion serves GET /v1/regions/{region}.
func (h *Handler) GetRegion(r *http.Request) (v1.Region, error) {
	return h.s.Cluster.Region(r.Context(), r.PathValue("region"))
}

// RemoveRegion serves DELETE /v1/regions/{region}.
func (h *Handler) RemoveRegion(r *http.Request) (v1.RegionRemoved, error) {
	return h.s.Cluster.RemoveRegion(r.Context(), r.PathValue("region"), r.URL.Query().Get("lost") == "true")
}

// DrainRegion serves POST /v1/regions/{region}/drain.
func (h *Handler) DrainRegion(r *http.Request, in v1.RegionDrainRequest) (v1.RegionDrain, error) {
	return h.s.Cluster.DrainRegion(r.Context(), r.PathValue("region"), in)
}

// ListMembers serves GET /v1/members.
func (h *Handler) ListMembers(r *http.Request) (v1.List[v1.Member], error) {
	all, err := h.s.Cluster.Members(r.Context())
	return list(all), err
}

// RemoveMember serves DELETE /v1/members/{id}.
func (h *Handler) RemoveMember(r *http.Request) error {
	if r.URL.Query().Get("force") == "true" {
		return h.s.Cluster.ForceRemoveMember(r.Context(), r.PathValue("id"))
	}
	return h.s.Cluster.RemoveMember(r.Context(), r.PathValue("id"))
}

// CreateJoinToken serves POST /v1/join-tokens.
func (h *Handler) CreateJoinToken(r *http.Request, in v1.JoinTokenRequest) (v1.JoinToken, error) {
	row, text, err := h.s.Cluster.CreateJoinToken(r.Context(),
		gallery.JoinToken{Region: gallery.RegionName(in.Region), Zone: in.Zone, Seat: seat(in.Seat)}, in.TTL)
	return v1.JoinToken{Token: text, Expires: row.Expires}, err
}

// ListRaftPeers serves GET /v1/raft/peers.
func (h *Handler) ListRaftPeers(r *http.Request) (v1.List[v1.RaftPeer], error) {
	all, err := h.s.Cluster.RaftPeers(r.Context())
	return list(all), err
}

// TransferLeadership serves POST /v1/raft/transfer.
func (h *Handler) TransferLeadership(r *http.Request) error {
	return h.s.Cluster.TransferLeadership(r.Context())
}

// PromoteMember serves POST /v1/raft/promote.
func (h *Handler) PromoteMember(r *http.Request, in v1.PromoteRequest) error {
	return h.s.Cluster.Promote(r.Context(), in.ID)
}

// ListTokens serves GET /v1/tokens.
func (h *Handler) ListTokens(r *http.Request) (v1.List[v1.Token], error) {
	all, err := h.s.Identity.Tokens(r.Context())
	return list(each(all, showToken)), err
}

// CreateToken serves POST /v1/tokens.
func (h *Handler) CreateToken(r *http.Request, in v1.TokenRequest) (v1.Token, error) {
	row, text, err := h.s.Identity.CreateToken(r.Context(), in.Name, in.Principal, in.TTL)
	out := showToken(row)
	out.Secret = text
	return out, err
}

// RevokeToken serves DELETE /v1/tokens/{id}.
func (h *Handler) RevokeToken(r *http.Request) error {
	return h.s.Identity.DeleteToken(r.Context(), r.PathValue("id"))
}
