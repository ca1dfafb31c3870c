package sts

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/google/uuid"

	"loggia/internal/printable"
)

// ErrWrite means that a grant needs a write, so the leader must serve it.
var ErrWrite = errors.New("the grant needs a write")

// ErrInconclusive, joined with a refusal, means that the credential may be valid. The client gets the refusal, but it does
// not count toward the limits on failed logins.
var ErrInconclusive = errors.New("the credential cannot be verified yet")

// Error is an error of the token endpoint (RFC 6749, section 5.2). Number is Azure's code for it, which Azure's
// libraries look for in the text.
type Error struct {
	Code        string
	Number      int
	Description string
	Status      int
	RetryAfter  time.Duration
}

func (e *Error) Error() string { return e.Code + ": " + e.Description }

// The errors. An unknown client, a disabled one and a wrong secret all give the same error.
var (
	ErrClient = &Error{
		Code:        "invalid_client",
		Number:      7000215,
		Status:      http.StatusUnauthorized,
		Description: "The client is unknown, or its secret or assertion is invalid or expired.",
	}
	ErrUnavailable = &Error{
		Code:        "temporarily_unavailable",
		Number:      90033,
		Status:      http.StatusServiceUnavailable,
		RetryAfter:  time.Second,
		Description: "The token cannot be issued at the moment; try again.",
	}
	ErrGrantType = &Error{
		Code:        "unsupported_grant_type",
		Number:      70003,
		Status:      http.StatusBadRequest,
		Description: "The grant_type must be client_credentials or urn:ietf:params:oauth:grant-type:token-exchange.",
	}
	ErrSubjectToken = &Error{
		Code:        "invalid_grant",
		Number:      50027,
		Status:      http.StatusBadRequest,
		Description: "The subject_token is not a valid ID token from a trusted issuer.",
	}
	ErrNoUser = &Error{
		Code:        "invalid_grant",
		Number:      50034,
		Status:      http.StatusBadRequest,
		Description: "The user does not exist or is disabled.",
	}
)

// Invalid returns the error for a malformed request. It names the parameter and the rule.
func Invalid(parameter, rule string, args ...any) *Error {
	return &Error{
		Code:        "invalid_request",
		Number:      900144,
		Status:      http.StatusBadRequest,
		Description: fmt.Sprintf("The request parameter '%s' %s.", parameter, fmt.Sprintf(rule, args...)),
	}
}

// refusal is the body of an error.
type refusal struct {
	Error         string `json:"error"`
	Description   string `json:"error_description"`
	Codes         []int  `json:"error_codes"`
	Timestamp     string `json:"timestamp"`
	TraceID       string `json:"trace_id"`
	CorrelationID string `json:"correlation_id"`
}

// refuse responds with an error. An error that is not an *Error is logged and not sent.
func (h *handler) refuse(w http.ResponseWriter, r *http.Request, err error) {
	Refuse(h.o.Log, h.o.Clock.Now(), w, r, err)
}

// Refuse writes an error in the token endpoint's format. An error that is not an *Error is logged and sent as
// ErrUnavailable.
func Refuse(log *slog.Logger, now time.Time, w http.ResponseWriter, r *http.Request, err error) {
	var e *Error
	if !errors.As(err, &e) {
		if r.Context().Err() == nil {
			log.Warn("failed to issue a token", "error", err)
		}
		e = ErrUnavailable
	}

	now = now.UTC()
	trace := uuid.NewString()
	correlation := r.Header.Get("client-request-id")
	if uuid.Validate(correlation) != nil {
		correlation = trace
	}
	stamp := now.Format("2006-01-02 15:04:05Z")

	w.Header().Set("x-ms-request-id", trace)
	if e.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int((e.RetryAfter+time.Second-1)/time.Second)))
	}
	if e.Status == http.StatusUnauthorized && r.Header.Get("Authorization") != "" {
		w.Header().Set("WWW-Authenticate", `Basic realm="loggia"`)
	}

	writeUncached(w, e.Status, refusal{
		Error:         e.Code,
		Codes:         []int{e.Number},
		Timestamp:     stamp,
		TraceID:       trace,
		CorrelationID: correlation,
		Description: fmt.Sprintf("AADSTS%d: %s Trace ID: %s Correlation ID: %s Timestamp: %s", e.Number,
			printable.Shorten(e.Description), trace, correlation, stamp),
	})
}

// ErrUnverifiedEmail refuses a login that identifies the user by an unverified email address.
var ErrUnverifiedEmail = &Error{
	Code:        "invalid_grant",
	Number:      50027,
	Status:      http.StatusBadRequest,
	Description: "The issuer has not verified your email address (email_verified). Verify it there and log in again.",
}
