package oci

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"loggia/api/respond"
	"loggia/api/v1"
)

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
	case e.status == http.StatusInternalServerError && r.Context().Err() == nil:
		h.log.Error("request failed", "method", r.Method, "path", r.URL.Path, "error", err)
	}
	respond.JSON(w, e.status, map[string][]*registryError{"errors": {e}})
}
