// Package oci serves feeds as a pull-only registry, following the OCI Distribution Specification 1.1.
package oci

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"

	"loggia/api/feed"
	"loggia/api/fileserver"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

var (
	routePattern = regexp.MustCompile(`^/v2/(.+)/(manifests|blobs|referrers|tags)/([^/]+)$`)
	// namePattern is the specification's grammar of repository names.
	namePattern = regexp.MustCompile(`^[a-z0-9]+((\.|_|__|-+|/)[a-z0-9]+)*$`)
)

type handler struct {
	catalog feed.Catalog
	server  *fileserver.Server
	origin  respond.Origin
	log     *slog.Logger
	pulls   pulls
}

// Handler serves the paths below feed.RegistryPath.
func Handler(catalog feed.Catalog, server *fileserver.Server, origin respond.Origin, log *slog.Logger) http.Handler {
	return &handler{catalog: catalog, server: server, origin: origin, log: log, pulls: newPulls()}
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Docker-Distribution-Api-Version", "registry/2.0")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "private, no-cache")
	if err := h.serve(w, r); err != nil {
		h.refuse(w, r, err)
	}
}

func (h *handler) serve(w http.ResponseWriter, r *http.Request) error {
	switch {
	case r.URL.Path == tokenPath:
		return h.token(w, r)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		return newError(http.StatusMethodNotAllowed, "UNSUPPORTED", "a feed is read-only; add versions with loggia publish")
	case r.URL.Path == feed.RegistryPath:
		return h.ping(w, r)
	}
	route := routePattern.FindStringSubmatch(r.URL.Path)
	if route == nil || route[2] == "tags" && route[3] != "list" {
		return newError(http.StatusNotFound, "UNSUPPORTED", "this registry serves only manifests, blobs, tags and referrers")
	}
	repo, err := h.open(r, route[1])
	if err != nil {
		return err
	}
	switch reference := route[3]; route[2] {
	case "manifests":
		return repo.manifest(w, r, reference)
	case "blobs":
		return repo.blob(w, r, reference)
	case "referrers":
		return repo.referrers(w, r, reference)
	default:
		return repo.tags(w, r)
	}
}

// open authenticates a request for the repository FEED/IMAGE.
func (h *handler) open(r *http.Request, name string) (*repository, error) {
	if !namePattern.MatchString(name) {
		return nil, newError(http.StatusBadRequest, "NAME_INVALID",
			"%.200q is not a valid repository name; use FEED/IMAGE in lowercase", name)
	}
	unknown := newError(http.StatusNotFound, "NAME_UNKNOWN", "repository %.200q not found; names have the form FEED/IMAGE", name)
	address, image, _ := strings.Cut(name, "/")
	if image == "" || strings.Contains(image, "/") {
		return nil, unknown
	}
	repo := &repository{name: name, server: h.server, pulls: h.pulls}
	var err error
	if repo.feed, err = h.catalog.Open(r.Context(), address, password(r)); err == nil {
		repo.image, err = repo.feed.Image(image)
	}
	if errors.Is(err, gallery.ErrNotFound) {
		return nil, unknown
	}
	return repo, err
}

// registryError is an error in the specification's form.
type registryError struct {
	status  int
	Code    string `json:"code"`
	Message string `json:"message"`
}

func newError(status int, code, format string, values ...any) *registryError {
	return &registryError{status: status, Code: code, Message: fmt.Sprintf(format, values...)}
}

func (e *registryError) Error() string { return e.Message }

// codes translates the statuses of Loggia's own errors. The specification has no code for server errors, so those get
// the codes that the reference registry uses.
var codes = map[int]string{
	http.StatusUnauthorized:       "UNAUTHORIZED",
	http.StatusForbidden:          "DENIED",
	http.StatusTooManyRequests:    "TOOMANYREQUESTS",
	http.StatusServiceUnavailable: "UNAVAILABLE",
}

// translate converts an error. notFound is the code for gallery.ErrNotFound.
func translate(err error, notFound string) *registryError {
	if e, ok := errors.AsType[*registryError](err); ok {
		return e
	}
	status, e := v1.FromError(err)
	if status == http.StatusGone { // a revoked version; registries do not use this status
		status = http.StatusForbidden
	}
	code := cmp.Or(codes[status], "UNKNOWN")
	if status == http.StatusNotFound {
		code = notFound
	}
	return &registryError{status: status, Code: code, Message: e.Message}
}

func (h *handler) refuse(w http.ResponseWriter, r *http.Request, err error) {
	notFound := "MANIFEST_UNKNOWN"
	if route := routePattern.FindStringSubmatch(r.URL.Path); route != nil && route[2] == "blobs" {
		notFound = "BLOB_UNKNOWN"
	}
	e := translate(err, notFound)
	switch {
	case e.status == http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", h.challenge(r))
	case e.status == http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", "5")
	}
	respond.LogFailure(h.log, r, e.status, err)
	respond.JSON(w, e.status, map[string][]*registryError{"errors": {e}})
}
