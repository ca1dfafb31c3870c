package gallery

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// Kind classifies a failure. A Kind is itself an error, so errors.Is(err, ErrNotFound) tests the kind of an *Error on
// both server and client. Kinds may only be added.
type Kind string

// The kinds.
const (
	ErrNotFound        Kind = "NotFound"
	ErrInvalid         Kind = "InvalidParameter"
	ErrConflict        Kind = "Conflict"
	ErrImmutable       Kind = "PropertyChangeNotAllowed"
	ErrPrecondition    Kind = "PreconditionFailed" // the ETag does not match
	ErrNotAllowed      Kind = "OperationNotAllowed"
	ErrUnauthenticated Kind = "Unauthenticated"
	ErrForbidden       Kind = "Forbidden"
	ErrNoLeader        Kind = "NoLeader"
	ErrUnavailable     Kind = "Unavailable"
	ErrUnknownOutcome  Kind = "UnknownOutcome" // the write may have taken effect or not
	ErrLimit           Kind = "LimitExceeded"
	ErrVerification    Kind = "VerificationFailed"
	ErrElsewhere       Kind = "UploadElsewhere" // another node holds the upload
	ErrInternal        Kind = "Internal"

	// The following are kinds of ErrConflict, and match it in errors.Is.
	ErrInUse           Kind = "CannotDeleteResource" // it has children or users
	ErrStaleClaim      Kind = "StaleClaim"           // the lease epoch is no longer current (D5)
	ErrStaleRepository Kind = "StaleRepository"      // the repository's epoch or segments changed; reload it
	ErrClaimed         Kind = "Claimed"              // another node holds the lease
	// ErrAssignmentExists means that the principal already has the role at that scope, under another ID.
	ErrAssignmentExists Kind = "RoleAssignmentExists"
	ErrDeleting         Kind = "ResourceGroupBeingDeleted" // the resource group is being deleted

	// ErrBlockedBeforeEOL is a kind of ErrNotAllowed: the safety profile guards the version until its end of life.
	ErrBlockedBeforeEOL Kind = "DeleteGalleryImageVersionBlockedBeforeEndOfLife"
	// ErrLocked is a kind of ErrConflict: a management lock forbids the operation.
	ErrLocked Kind = "ScopeLocked"
	// ErrExpired is a kind of ErrUnauthenticated: the token has expired.
	ErrExpired Kind = "TokenExpired"
	// ErrNoGroup is a kind of ErrNotFound: the resource group does not exist.
	ErrNoGroup Kind = "ResourceGroupNotFound"
	// ErrQuota is a kind of ErrNotAllowed: the subscription or definition has reached a limit.
	ErrQuota Kind = "QuotaExceeded"
	// ErrKeyUnavailable means that a region cannot use the key of an encryption set. The stored data is intact.
	ErrKeyUnavailable Kind = "EncryptionKeyUnavailable"
	// ErrRevoked is a kind of ErrNotAllowed: the owner revoked the version. The message has the reason.
	ErrRevoked Kind = "VersionRevoked"
)

// Error returns the kind's text.
func (k Kind) Error() string { return string(k) }

// Parent returns the wider kind that k belongs to, or k itself.
func (k Kind) Parent() Kind {
	switch k {
	case ErrInUse, ErrLocked, ErrStaleClaim, ErrStaleRepository, ErrClaimed, ErrAssignmentExists, ErrDeleting:
		return ErrConflict
	case ErrBlockedBeforeEOL, ErrQuota, ErrRevoked:
		return ErrNotAllowed
	case ErrExpired:
		return ErrUnauthenticated
	case ErrNoGroup:
		return ErrNotFound
	}
	return k
}

// Error is a domain error. It names the operation, the resource and the cause.
type Error struct {
	Kind     Kind   `cbor:"1,keyasint"`
	Op       string `cbor:"2,keyasint,omitempty"` // the operation, such as "put version"
	Resource string `cbor:"3,keyasint,omitempty"` // "g/i/1.0.0"
	Field    string `cbor:"4,keyasint,omitempty"` // JSON path of the field at fault
	Message  string `cbor:"5,keyasint,omitempty"` // the violated rule or other explanation
	Err      error  `cbor:"-"`                    // the cause; only its text is serialized
}

// Error returns "op resource: field: message: cause".
func (e *Error) Error() string {
	var parts []string
	if head := strings.TrimSpace(e.Op + " " + e.Resource); head != "" {
		parts = append(parts, head)
	}
	if e.Field != "" {
		parts = append(parts, e.Field)
	}
	if e.Message != "" {
		parts = append(parts, e.Message)
	} else {
		parts = append(parts, string(e.Kind))
	}
	if e.Err != nil {
		parts = append(parts, e.Err.Error())
	}
	return strings.Join(parts, ": ")
}

// Explains reports whether the error has a message or names a field. Otherwise it only says which operation has failed.
func (e *Error) Explains() bool { return e.Message != "" || e.Field != "" }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target is the error's kind or the wider kind that it belongs to.
func (e *Error) Is(target error) bool {
	k, ok := target.(Kind)
	return ok && (k == e.Kind || k == e.Kind.Parent())
}

// storeFailure is the error of a store that is full, throttles, denies access or does not respond.
type storeFailure interface {
	error
	StoreFailure()
}

// KindOf returns the kind of the first *Error or Kind in err's chain. If there is none, it returns ErrUnavailable for
// the failure of a store, so that every API shows its cause, and ErrInternal otherwise. It returns "" for nil.
func KindOf(err error) Kind {
	if err == nil {
		return ""
	}
	var e *Error
	if errors.As(err, &e) {
		return e.Kind
	}
	var k Kind
	if errors.As(err, &k) {
		return k
	}
	if _, ok := errors.AsType[storeFailure](err); ok {
		return ErrUnavailable
	}
	return ErrInternal
}

type errorJSON struct {
	Kind     Kind   `json:"code"`
	Op       string `json:"op,omitempty"`
	Resource string `json:"resource,omitempty"`
	Field    string `json:"target,omitempty"`
	Message  string `json:"message,omitempty"`
	Cause    string `json:"cause,omitempty"`
}

// MarshalJSON writes the error with its cause as text.
func (e *Error) MarshalJSON() ([]byte, error) {
	j := errorJSON{Kind: e.Kind, Op: e.Op, Resource: e.Resource, Field: e.Field, Message: e.Message}
	if e.Err != nil {
		j.Cause = e.Err.Error()
	}
	return json.Marshal(j)
}

// UnmarshalJSON reads what MarshalJSON writes.
func (e *Error) UnmarshalJSON(b []byte) error {
	var j errorJSON
	if err := json.Unmarshal(b, &j); err != nil {
		return err
	}
	*e = Error{Kind: j.Kind, Op: j.Op, Resource: j.Resource, Field: j.Field, Message: j.Message}
	if j.Cause != "" {
		e.Err = errors.New(j.Cause)
	}
	return nil
}

func invalid(field, rule string, args ...any) *Error {
	return &Error{Kind: ErrInvalid, Field: field, Message: fmt.Sprintf(rule, args...)}
}

// TooLarge reports whether err rejects a request because of its size, which is an ErrLimit on the field "body". A retry
// cannot succeed, unlike with other limits.
func TooLarge(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Kind == ErrLimit && e.Field == "body"
}
