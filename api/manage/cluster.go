package manage

import (
	"context"
	"io"
	"net/http"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

func (h *Handler) ListRegions(r *http.Request) (v1.List[v1.Region], error) {
	all, err := h.s.Cluster.Regions(r.Context())
	return list(all), err
}

func (h *Handler) GetRegion(r *http.Request) (v1.Region, error) {
	return h.s.Cluster.Region(r.Context(), r.PathValue("region"))
}

func (h *Handler) RemoveRegion(r *http.Request) (v1.RegionRemoved, error) {
	return h.s.Cluster.RemoveRegion(r.Context(), r.PathValue("region"), r.URL.Query().Get("lost") == "true")
}

// ReadBackRegion serves POST /v1/regions/{region}/read-back.
func (h *Handler) ReadBackRegion(r *http.Request) (v1.RegionReadBack, error) {
	return h.s.Cluster.ReadBackRegion(r.Context(), r.PathValue("region"))
}

// DrainRegion serves POST /v1/regions/{region}/drain.
func (h *Handler) DrainRegion(r *http.Request, in v1.RegionDrainRequest) (v1.RegionDrain, error) {
	return h.s.Cluster.DrainRegion(r.Context(), r.PathValue("region"), in)
}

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

func (h *Handler) CreateJoinToken(r *http.Request, in v1.JoinTokenRequest) (v1.JoinToken, error) {
	return h.s.Cluster.CreateJoinToken(r.Context(),
		gallery.JoinToken{Region: gallery.RegionName(in.Region), Zone: in.Zone, Seat: seat(in.Seat)}, in.TTL)
}

func (h *Handler) ListJoinTokens(r *http.Request) (v1.List[v1.JoinToken], error) {
	all, err := h.s.Cluster.JoinTokens(r.Context())
	return list(all), err
}

func (h *Handler) RevokeJoinToken(r *http.Request) error {
	return h.s.Cluster.RevokeJoinToken(r.Context(), gallery.TokenID(r.PathValue("id")))
}

func (h *Handler) ListRaftPeers(r *http.Request) (v1.List[v1.RaftPeer], error) {
	all, err := h.s.Cluster.RaftPeers(r.Context())
	return list(all), err
}

func (h *Handler) TransferLeadership(r *http.Request) error {
	return h.s.Cluster.TransferLeadership(r.Context(), r.URL.Query().Get("from"), r.PathValue("id"))
}

func (h *Handler) PromoteMember(r *http.Request, in v1.PromoteRequest) error {
	return h.s.Cluster.Promote(r.Context(), in.ID)
}

func (h *Handler) ListTokens(r *http.Request) (v1.List[v1.Token], error) {
	all, err := h.s.Identity.Tokens(r.Context())
	return list(each(all, func(t resource.Token) v1.Token {
		out := showToken(t.AccessToken)
		out.Obstacle = t.Obstacle
		return out
	})), err
}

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

func (h *Handler) GetTokenDependents(r *http.Request) (v1.TokenDependents, error) {
	return h.s.Identity.TokenDependents(r.Context(), gallery.TokenID(r.PathValue("id")))
}

func (h *Handler) ListNodeTokens(r *http.Request) (v1.List[v1.NodeToken], error) {
	all, err := h.s.Identity.NodeTokens(r.Context(), r.URL.Query().Get("node"), r.URL.Query().Get("region"))
	return list(all), err
}

// KeyService rotates the cluster's CA and gossip key.
type KeyService interface {
	Status(ctx context.Context) (v1.ClusterKeys, error)
	Rotate(ctx context.Context, principal string, r v1.RotateRequest) (v1.ClusterKeys, error)
}

func (h *Handler) GetClusterKeys(r *http.Request) (v1.ClusterKeys, error) {
	return h.o.Keys.Status(r.Context())
}

func (h *Handler) RotateClusterKey(r *http.Request, in v1.RotateRequest) (v1.ClusterKeys, error) {
	principal, _ := authn.From(r.Context())
	return h.o.Keys.Rotate(r.Context(), principal.Actor(), in)
}

// BackupService writes a backup of the cluster's state.
type BackupService interface {
	Backup(ctx context.Context, w io.Writer) error
}

func (h *Handler) CreateBackup(w http.ResponseWriter, r *http.Request) {
	out := &begun{Writer: respond.Stream(w)}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	err := h.o.Backup.Backup(r.Context(), out)
	switch {
	case err == nil:
		who, _ := authn.From(r.Context())
		h.o.Log.Info("backup downloaded; it contains the cluster's secrets", "principal", who.Actor())
	case out.begun: // the status is already sent, so only an aborted connection shows that the backup is incomplete
		h.o.Log.Warn("backup download was interrupted", "error", err)
		panic(http.ErrAbortHandler)
	default:
		respond.Error(h.o.Log, w, r, err)
	}
}

type begun struct {
	io.Writer
	begun bool
}

func (b *begun) Write(p []byte) (int, error) {
	b.begun = true
	return b.Writer.Write(p)
}

// ActivityService reads the activity log.
type ActivityService interface {
	Activity(context.Context, v1.ActivityQuery) (v1.ActivityPage, error)
	VerifyActivity(context.Context) (v1.ActivityVerified, error)
}

func (h *Handler) ListActivity(r *http.Request) (out v1.ActivityPage, err error) {
	q, err := v1.ParseActivityQuery(r.URL.Query())
	if err != nil {
		return out, err
	}
	return h.s.Activity.Activity(r.Context(), q)
}

func (h *Handler) VerifyActivity(r *http.Request) (v1.ActivityVerified, error) {
	return h.s.Activity.VerifyActivity(r.Context())
}

func (h *Handler) ResumeDownloads(r *http.Request) error {
	return h.s.Cluster.ResumeDownloads(r.Context())
}
