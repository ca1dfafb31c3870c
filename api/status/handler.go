// Package status serves the health checks and the /v1 routes that report the status of the cluster and its replicas.
package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"time"

	"loggia/api/authz"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/internal/failure/failuretext"
)

// Service is what the handlers need from the node.
type Service interface {
	// Ready returns nil if the node can serve requests, and otherwise the reason.
	Ready() error
	// Status returns the cluster without its Versions, and separately the versions that q selects.
	Status(ctx context.Context, q v1.StatusQuery) (v1.Status, iter.Seq[v1.VersionStatus], error)
	Version(ctx context.Context, g, i, v string) (v1.VersionStatus, error)
	// Follow calls fn for the versions as they are now and then for each change, until ctx ends
	// or fn fails. key "" means all versions.
	Follow(ctx context.Context, key string, fn func(v1.Event) error) error
	// Links returns the network links between regions, or those with an end in one.
	Links(ctx context.Context, region string) ([]v1.RegionLink, error)
	// AddReads fills in the read statistics of each replica. It sends a request to each node of the target regions.
	AddReads(ctx context.Context, status *v1.VersionStatus)
}

// Pulls is the health check for load balancers.
type Pulls interface {
	// ServesPulls returns nil if the node serves pulls, with or without a quorum, and otherwise the reason.
	ServesPulls(context.Context) error
}

// Health serves /livez, /readyz and /pullz, without authentication.
func Health(s Service, pulls Pulls) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { verdict(w, nil) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { verdict(w, s.Ready()) })
	mux.HandleFunc("GET /pullz", func(w http.ResponseWriter, r *http.Request) { verdict(w, pulls.ServesPulls(r.Context())) })
	return mux
}

func verdict(w http.ResponseWriter, err error) {
	if err != nil {
		text(w, http.StatusServiceUnavailable, failuretext.RecordedCause(err.Error()))
		return
	}
	text(w, http.StatusOK, "ok")
}

func text(w http.ResponseWriter, status int, s string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	fmt.Fprintln(w, s)
}

// Handler serves the /v1 routes that report status.
type Handler struct {
	s   Service
	log *slog.Logger
}

func New(s Service, log *slog.Logger) *Handler { return &Handler{s: s, log: log} }

// GetVersionStatus serves GET .../{v}/status.
func (h *Handler) GetVersionStatus(r *http.Request) (v1.VersionStatus, error) {
	v, err := h.s.Version(r.Context(), r.PathValue("g"), r.PathValue("i"), r.PathValue("v"))
	if err == nil && r.URL.Query().Get("reads") == "true" {
		h.s.AddReads(r.Context(), &v)
	}
	return v, err
}

// ListLinks serves GET /v1/region-links.
func (h *Handler) ListLinks(r *http.Request) (v1.List[v1.RegionLink], error) {
	links, err := h.s.Links(r.Context(), r.URL.Query().Get("region"))
	return v1.List[v1.RegionLink]{Value: links}, err
}

// writeTimeout is how long a client may take to read one event.
const writeTimeout = 30 * time.Second

// WatchEvents streams server-sent events (HTML standard, section 9.2).
func (h *Handler) WatchEvents(w http.ResponseWriter, r *http.Request) {
	out := http.NewResponseController(w)
	begun := false
	err := h.s.Follow(r.Context(), r.URL.Query().Get("version"), func(e v1.Event) error {
		if err := authz.Still(r.Context()); err != nil {
			return err
		}

		if !begun {
			begun = true
			w.Header().Set("Content-Type", "text/event-stream")
			w.Header().Set("Cache-Control", "no-cache")
			w.WriteHeader(http.StatusOK)
		}

		b, err := json.Marshal(e)
		if err != nil {
			return err
		}
		if err := out.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
			return err
		}
		if _, err := fmt.Fprintf(w, "event: %s\ndata: %s\n\n", e.Type, b); err != nil {
			return err
		}
		err = out.Flush()
		// Clear the deadline, or it would also affect the next response on this connection.
		_ = out.SetWriteDeadline(time.Time{})
		return err
	})
	if err != nil && !begun && r.Context().Err() == nil {
		respond.Error(h.log, w, r, err)
	}
}
