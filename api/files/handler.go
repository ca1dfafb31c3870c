// Package files serves the disks of versions as ordinary files over HTTP, to callers with a token or a download URL.
package files

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"loggia/api/authn"
	"loggia/api/authz"
	"loggia/api/data"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// The route patterns.
const (
	versionPattern = "/v1/galleries/{g}/images/{i}/versions/{v}"
	ContentPattern = versionPattern + "/disks/{lun}/content/{file}"
	URLsPattern    = versionPattern + "/urls"
)

// Service manages download URLs. Versions are named as in the request path.
type Service interface {
	Settle(ctx context.Context, consistency string) (time.Duration, bool, error)
	CreateDownloadURL(ctx context.Context, g, i, v string, r v1.DownloadURLRequest) (gallery.DownloadURL, error)
	DownloadURLs(ctx context.Context, g, i, v string) ([]gallery.DownloadURL, error)
	// RevokeDownloadURLs revokes one URL, or all that the caller can list if id is empty.
	RevokeDownloadURLs(ctx context.Context, g, i, v string, id gallery.AccessID) error
	// ValidDownloadURL fails if the URL has expired or was revoked, or its version was deleted.
	ValidDownloadURL(id gallery.AccessID) (*gallery.DownloadURL, error)
}

// Options connects a Handler to the node.
type Options struct {
	Service Service
	Server  *Server
	Resolve func(ctx context.Context, disk data.Version, format string) (Source, error)
	Sign    func(id gallery.AccessID, path string) string
	Creator func(*gallery.DownloadURL) (authn.Principal, error)
}

// Handler serves ContentPattern and the routes at and below URLsPattern.
type Handler struct {
	http.Handler
	o    Options
	base func(*http.Request) string
	log  *slog.Logger
}

// New returns a Handler. writer forwards a request to the leader, and base returns the origin that the client used.
func New(o Options, guard *authz.Guard, writer func(http.Handler) http.Handler, base func(*http.Request) string,
	log *slog.Logger) *Handler {
	mux := guard.Mux()
	h := &Handler{Handler: mux, o: o, base: base, log: log}
	mux.Handle("GET", ContentPattern, h.route(h.content))
	mux.Handle("GET", URLsPattern, h.route(h.list))
	mux.Handle("POST", URLsPattern, h.route(h.create), writer)
	mux.Handle("DELETE", URLsPattern, h.route(h.revoke), writer)
	mux.Handle("DELETE", URLsPattern+"/{id}", h.route(h.revoke), writer)
	return h
}

func (h *Handler) route(serve func(http.ResponseWriter, *http.Request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := serve(w, r); err != nil {
			respond.Error(h.log, w, r, err)
		}
	})
}
