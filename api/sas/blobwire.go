package sas

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"

	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/failure"
)

func requestedRange(h http.Header) string { return cmp.Or(h.Get("X-Ms-Range"), h.Get("Range")) }

func describePageBlob(w http.ResponseWriter, size int64) {
	w.Header().Set("X-Ms-Blob-Type", "PageBlob")
	w.Header().Set("X-Ms-Blob-Content-Length", strconv.FormatInt(size, 10))
	w.Header().Set("X-Ms-Blob-Sequence-Number", "0")
}

// blobError is an error response of the Blob API.
type blobError struct {
	XMLName       xml.Name `xml:"Error"`
	Code, Message string
	status        int
}

func (e *blobError) Error() string { return e.Message }

func blobErrorf(status int, code, format string, args ...any) *blobError {
	return &blobError{status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

func writeBlobError(w http.ResponseWriter, err error, log *slog.Logger) {
	var e *blobError
	switch {
	case errors.As(err, &e):
	case errors.Is(err, errInvalidURL), errors.Is(err, gallery.ErrNotFound):
		e = blobErrorf(http.StatusForbidden, "AuthenticationFailed", "%v", errInvalidURL)
	case errors.Is(err, gallery.ErrUnauthenticated):
		e = blobErrorf(http.StatusUnauthorized, "NoAuthenticationInformation", "%v", err)
	case errors.Is(err, gallery.ErrForbidden):
		e = blobErrorf(http.StatusForbidden, "AuthorizationFailure", "%v", err)
	case errors.Is(err, gallery.ErrLocked):
		e = blobErrorf(http.StatusConflict, "ScopeLocked", "%v", err)
	case errors.Is(err, admission.ErrBusy):
		e = blobErrorf(http.StatusServiceUnavailable, "ServerBusy", "the node is serving too many requests; try again")
	case errors.Is(err, gallery.ErrLimit), errors.Is(err, gallery.ErrUnavailable), errors.Is(err, gallery.ErrNoLeader):
		e = blobErrorf(http.StatusServiceUnavailable, "ServerBusy", "%s", failure.Cause(err))
		if failure.HasDetails(err) {
			log.Warn("failed to write uploaded pages", "error", err)
		}
	default:
		log.Error("failed to write uploaded pages", "error", err)
		e = blobErrorf(http.StatusInternalServerError, "InternalError", "internal error; see the server log")
	}
	w.Header().Set("Content-Type", "application/xml")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("X-Ms-Error-Code", e.Code)
	w.WriteHeader(e.status)
	_ = xml.NewEncoder(w).Encode(e) // fails only if the client is gone
}
