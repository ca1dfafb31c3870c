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
	Barrier(ctx context.Context, consistency string) (time.Duration, bool, error)
	CreateDownloadURL(ctx context.Context, g, i, v string, r v1.DownloadURLRequest) (gallery.DownloadURL, error)
	DownloadURLs(ctx context.Context, g, i, v string) ([]gallery.DownloadURL, error)
	// RevokeDownloadURLs revokes one URL, or all that the caller can list if id is empty.
	RevokeDownloadURLs(ctx context.Context, g, i, v string, id gallery.AccessID) error
	// ValidDownloadURL fails if the URL has expired or was revoked, or its version was deleted.
	ValidDownloadURL(ctx context.Context, id gallery.AccessID) (*gallery.DownloadURL, error)
}

// Disks finds the disks of versions. *download.Files implements it.
type Disks interface {
	Resolve(ctx context.Context, disk chunks.Version, format string) (Source, error)
}

// Signer signs download URLs. *sas.Signer implements it.
type Signer interface {
	SignDownload(id gallery.AccessID, path string) string
}

// Access finds the principal on whose behalf a download URL reads. *access.Access implements it.
type Access interface {
	URLCreator(*gallery.DownloadURL) (authn.Principal, error)
}

// Options connects a Handler to the node.
type Options struct {
	Service Service
	Server  *Server
	Disks   Disks
	Signer  Signer
	Access  Access
	Origin  respond.Origin
	Log     *slog.Logger
}

// Handler serves disks as files, and the routes of download URLs.
type Handler struct{ o Options }

func New(o Options) *Handler { return &Handler{o} }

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
			respond.Error(h.o.Log, w, r, err)
		}
	})
}
