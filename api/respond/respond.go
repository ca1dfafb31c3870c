// Package respond decodes the requests and encodes the responses of the JSON APIs.
package respond

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"

	"loggia/api/authn"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/internal/printable"
)

// maxBody limits a JSON request, in bytes.
const maxBody = 1 << 20

// Origin knows the address under which clients reach this node. *router.Router implements it.
type Origin interface {
	// Base returns the external origin of a request, "https://host:port", without a trailing slash.
	Base(*http.Request) string
}

// Refusal writes an error in the format of one API, since each API's clients understand only their own.
type Refusal func(w http.ResponseWriter, r *http.Request, err error)

func JSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	if w.Header().Get("Cache-Control") == "" {
		w.Header().Set("Cache-Control", "no-cache")
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // fails only if the client is gone
}

// Error responds with the status of err's kind. The text of an internal error is logged and not sent. Only the operator
// gets the details of a failure.
func Error(log *slog.Logger, w http.ResponseWriter, r *http.Request, err error) {
	status, e := v1.FromError(err)
	if status != http.StatusInternalServerError {
		e.Message = MessageFor(r, e.Message, err)
	}
	if cause, ok := errors.AsType[*gallery.Error](err); ok {
		e = InPlainWords(e, cause.Op)
	}
	LogFailure(log, r, status, err)
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	JSON(w, status, v1.ErrorBody{Error: e})
}

// MessageFor returns the error message for a response. That is the detailed text of err if it has details and the
// operator has sent the request, and otherwise public.
func MessageFor(r *http.Request, public string, err error) string {
	if !authn.HasOperatorToken(r.Context()) || !failure.HasDetails(err) {
		return public
	}
	return printable.Shorten(failure.Detailed(err))
}

// LogFailure logs the error of a request if the response omits its text or its details.
func LogFailure(log *slog.Logger, r *http.Request, status int, err error) {
	switch {
	case r.Context().Err() != nil:
	case status == http.StatusInternalServerError:
		log.Error("request failed", "method", r.Method, "path", r.URL.Path, "error", err)
	case failure.HasDetails(err):
		log.Warn("request failed", "method", r.Method, "path", r.URL.Path, "error", err)
	}
}

// Decode reads the JSON body into v. An unknown field gives an error that names it. So does an empty string in a field
// whose default would grant more than an explicit value (see guardedFields), and a list beyond its limit.
func Decode(w http.ResponseWriter, r *http.Request, v any) error {
	var body io.Reader = http.MaxBytesReader(w, r.Body, maxBody)
	guarded := guardedFields(v)
	if len(guarded) == 0 {
		return decodeStrictly(w, body, v)
	}
	var text bytes.Buffer
	if err := decodeStrictly(w, io.TeeReader(body, &text), v); err != nil {
		return err
	}
	return checkGuarded(r, text.Bytes(), guarded)
}

// maxFieldName keeps a response header within the limits of proxies.
const maxFieldName = 200

func decodeStrictly(w http.ResponseWriter, body io.Reader, v any) error {
	d := json.NewDecoder(body)
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		// encoding/json has no type for this error.
		if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok && len(name) <= maxFieldName {
			w.Header().Set(v1.UnsupportedHeader, v1.UnsupportedField+name)
		}
		return bad(err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		if errors.As(err, new(*http.MaxBytesError)) {
			return bad(err)
		}
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Message: "must contain one JSON value"}
	}
	return nativeLimits.Check(v)
}

// bad converts a decoding error, and names the field if the decoder knows it.
func bad(err error) error {
	e := &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Message: err.Error()}
	var typ *json.UnmarshalTypeError
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &typ):
		if typ.Field != "" {
			e.Field = typ.Field
		}
		e.Message = "must be of type " + typ.Type.String()
	case errors.As(err, &large):
		e.Kind = gallery.ErrLimit
		e.Message = "larger than 1 MiB"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		e.Message = "must contain one JSON value"
	}
	return e
}
