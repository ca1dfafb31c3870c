// Package fileserver serves the disks of versions as ordinary files over HTTP, to callers with a token or a download URL.
package fileserver

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"loggia/api/authn"
	"loggia/api/chunks"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// Service manages download URLs. Versions are named as in the request path.
type Service interface {
	Settle(ctx context.Context, consistency string) (time.Duration, bool, error)
	CreateDownloadURL(ctx context.Context, g, i, v string, r v1.DownloadURLRequest) (gallery.DownloadURL, error)
	DownloadURLs(ctx context.Context, g, i, v string) ([]gallery.DownloadURL, error)
	// RevokeDownloadURLs revokes one URL, or all that the caller can list if id is empty.
	RevokeDownloadURLs(ctx context.Context, g, i, v string, id gallery.AccessID) error
	// ValidDownloadURL fails if the URL has expired or was revoked, or its version was deleted.
	ValidDownloadURL(ctx context.Context, id gallery.AccessID) (*gallery.DownloadURL, error)
}

// Options connects a Handler to the node.
type Options struct {
	Service Service
	Server  *Server
	Resolve func(ctx context.Context, disk chunks.Version, format string) (Source, error)
	Sign    func(id gallery.AccessID, path string) string
	Creator func(*gallery.DownloadURL) (authn.Principal, error)
}

// Handler serves disks as files, and the routes of download URLs.
type Handler struct {
	o    Options
	base func(*http.Request) string
	log  *slog.Logger
}

// New returns a Handler. base returns the origin that the client used.
func New(o Options, base func(*http.Request) string, log *slog.Logger) *Handler {
	return &Handler{o: o, base: base, log: log}
}

// DownloadDisk serves GET .../{v}/disks/{lun}/content/{file}.
func (h *Handler) DownloadDisk(w http.ResponseWriter, r *http.Request) {
	h.route(h.content).ServeHTTP(w, r)
}

// CreateDownloadURL serves POST .../{v}/urls.
func (h *Handler) CreateDownloadURL(w http.ResponseWriter, r *http.Request) {
	h.route(h.create).ServeHTTP(w, r)
}

func (h *Handler) route(serve func(http.ResponseWriter, *http.Request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := serve(w, r); err != nil {
			respond.Error(h.log, w, r, err)
		}
	})
}
