package v1

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/internal/printable"
	"loggia/internal/remedy"
)

// ErrorBody is the body of every error response.
type ErrorBody struct {
	Error Error `json:"error"`
}

// Error describes a failure. Code is a gallery.Kind.
type Error struct {
	Code     string `json:"code"`
	Message  string `json:"message"`
	Resource string `json:"resource,omitempty"`
	Target   string `json:"target,omitempty"` // JSON path of the field
	// Detail is the message with the paths of fields, if Message has words in their place.
	Detail string `json:"detail,omitempty"`
	// Remedy is the flag that the end of the message advises, for a client that has another name for that setting.
	Remedy string `json:"remedy,omitempty"`
}

// UnsupportedHeader marks the refusal of a request that the node's release does not know. Its value is UnsupportedRoute,
// or UnsupportedField followed by the quoted name of a field of the body.
const (
	UnsupportedHeader = "Loggia-Unsupported"
	UnsupportedRoute  = "route"
	UnsupportedField  = "field="
)

// statuses maps error kinds to HTTP status codes.
var statuses = map[gallery.Kind]int{
	gallery.ErrNotFound:         http.StatusNotFound,
	gallery.ErrInvalid:          http.StatusBadRequest,
	gallery.ErrConflict:         http.StatusConflict,
	gallery.ErrImmutable:        http.StatusConflict,
	gallery.ErrPrecondition:     http.StatusPreconditionFailed,
	gallery.ErrNotAllowed:       http.StatusConflict,
	gallery.ErrUnauthenticated:  http.StatusUnauthorized,
	gallery.ErrExpired:          http.StatusUnauthorized,
	gallery.ErrForbidden:        http.StatusForbidden,
	gallery.ErrNoLeader:         http.StatusServiceUnavailable,
	gallery.ErrUnavailable:      http.StatusServiceUnavailable,
	gallery.ErrUnknownOutcome:   http.StatusServiceUnavailable,
	gallery.ErrLimit:            http.StatusTooManyRequests,
	gallery.ErrVerification:     http.StatusUnprocessableEntity,
	gallery.ErrElsewhere:        http.StatusMisdirectedRequest,
	gallery.ErrInUse:            http.StatusConflict,
	gallery.ErrStaleClaim:       http.StatusConflict,
	gallery.ErrStaleRepository:  http.StatusConflict,
	gallery.ErrClaimed:          http.StatusConflict,
	gallery.ErrAssignmentExists: http.StatusConflict,
	gallery.ErrDeleting:         http.StatusConflict,
	gallery.ErrBlockedBeforeEOL: http.StatusConflict,
	gallery.ErrKeyUnavailable:   http.StatusConflict,
	gallery.ErrLocked:           http.StatusConflict,
	gallery.ErrQuota:            http.StatusConflict,
	gallery.ErrRevoked:          http.StatusGone,
	gallery.ErrNoGroup:          http.StatusNotFound,
	gallery.ErrInternal:         http.StatusInternalServerError,
}

// FromError returns the HTTP status and the body for err. It omits the text of an internal error, and the location of
// a store or another service, since the caller may be anybody.
func FromError(err error) (int, Error) {
	if large := (*http.MaxBytesError)(nil); errors.As(err, &large) {
		err = &gallery.Error{Kind: gallery.ErrLimit, Field: "body", Message: fmt.Sprintf("larger than the limit of %d bytes", large.Limit)}
	}
	kind := gallery.KindOf(err)
	status, ok := statuses[kind]
	if !ok {
		kind = gallery.ErrInternal
		status = http.StatusInternalServerError
	}
	e := Error{Code: string(kind), Message: printable.Shorten(failure.Cause(err)), Remedy: string(remedy.Carried(err))}
	if kind == gallery.ErrInternal {
		e.Message = "internal error; see the server log for details"
	}
	var g *gallery.Error
	if errors.As(err, &g) {
		e.Resource, e.Target = printable.Shorten(g.Resource), printable.Shorten(g.Field)
	}
	if gallery.TooLarge(err) {
		status = http.StatusRequestEntityTooLarge
	}
	return status, e
}

// ToGallery converts an error response back to an error of the same gallery.Kind.
func ToGallery(e Error) error {
	e.Message = cmp.Or(e.Detail, e.Message) // callers replace the paths with their own flags or keys
	err := &remoteError{message: e.Message,
		err: &gallery.Error{Kind: gallery.Kind(e.Code), Resource: e.Resource, Field: e.Target, Message: e.Message}}
	if e.Remedy != "" {
		return remedy.Carry(err, remedy.Term(e.Remedy))
	}
	return err
}

// remoteError prints only the message, which already names the operation, resource and field.
type remoteError struct {
	message string
	err     *gallery.Error
}

func (a *remoteError) Error() string { return a.message }
func (a *remoteError) Unwrap() error { return a.err }

// The values of Problem.Severity.
const (
	SeverityFailed  = "failed"
	SeverityWarning = "warning"
)

// Problem is a condition of the cluster that needs an operator.
type Problem struct {
	Severity string `json:"severity"` // failed or warning
	Check    string `json:"check"`    // the kind of problem, such as gc, encryption or backup
	Subject  string `json:"subject"`  // what it concerns: the cluster, a region or a node
	Detail   string `json:"detail"`
	Advice   string `json:"advice"` // the next step

	Since time.Time `json:"since,omitzero"` // when the node that reports it first saw it; a restart of that node resets it

	ID       string `json:"id,omitempty"`       // the same on all nodes, for as long as the problem lasts
	Code     string `json:"code,omitempty"`     // the exact condition, such as store-full
	CausedBy string `json:"causedBy,omitempty"` // the ID of the problem that this one follows from
	Count    int    `json:"count,omitempty"`    // in a summary: the problems that it stands for
	Runbook  string `json:"runbook,omitempty"`  // a path in Loggia's repository
	Remedy   string `json:"remedy,omitempty"`   // the next step without commands, if Advice names one

	// What the problem concerns or waits for, where that applies.
	Node         string `json:"node,omitempty"` // address
	Region       string `json:"region,omitempty"`
	Store        string `json:"store,omitempty"` // REGION/NAME
	Subscription string `json:"subscription,omitempty"`
	Resource     string `json:"resource,omitempty"` // GALLERY/IMAGE, with a version or channel if it concerns one
}
