// Package failure gives a failure two forms: its cause, which everybody may learn, and the cause with its details, which
// are for operators and the log. The details say where a store, a key provider, a proxy or a node's file is.
//
// Code that knows a location returns the error of New or Wrap. Code that shows an error to a client, or records it in a
// row that a tenant can read, calls Cause.
package failure

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"

	"loggia/internal/failure/failuretext"
)

// detailed is a failure whose cause names no location.
type detailed struct {
	cause   error
	details string
	wrapped error // nil unless it comes from Wrap
}

func (d *detailed) Error() string { return failuretext.Join(d.cause.Error(), d.details) }

func (d *detailed) Unwrap() []error {
	if d.wrapped == nil {
		return []error{d.cause}
	}
	return []error{d.cause, d.wrapped}
}

// New returns an error that matches cause, whose text must not name a location. details may be empty.
func New(cause error, details string) error { return &detailed{cause: cause, details: details} }

// Wrap returns an error that matches both cause and err. The text of err becomes the details.
func Wrap(cause, err error) error {
	return &detailed{cause: Explain(cause, err), details: err.Error(), wrapped: err}
}

// Explain adds to cause why the system call or connection in err has failed, if it can tell. It does not wrap err.
func Explain(cause, err error) error {
	if why := reason(err); why != "" {
		return fmt.Errorf("%w: %s", cause, why)
	}
	return cause
}

// reason returns why a system call or a connection has failed, without the path or address, or "" if it cannot tell.
func reason(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		if dns.IsNotFound {
			return "no such host"
		}
		return "the host name cannot be resolved"
	}
	if timed, ok := errors.AsType[net.Error](err); ok && timed.Timeout() {
		return "timed out"
	}
	switch {
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "its certificate is not trusted"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection ended early"
	}
	return ""
}

// Cause returns the form of an error that everybody may see.
func Cause(err error) string { return failuretext.Cause(Detailed(err)) }

// HasDetails reports whether the two forms of an error differ.
func HasDetails(err error) bool { return Cause(err) != Detailed(err) }

// Detailed returns the form of an error for operators.
//
// If the error comes from New or Wrap, the text starts with that cause, and omits the steps that led to it. An Explainer
// on the way keeps its text. The paths and addresses in errors of the standard library become details too.
func Detailed(err error) string {
	text := err.Error()
	if start := firstExplanation(err); start != nil {
		text = text[max(0, strings.Index(text, start.Error())):]
	}
	return markLocations(text, err)
}

// Brief returns an error that matches err, and has the text of Detailed.
func Brief(err error) error { return brief{err} }

type brief struct{ err error }

func (b brief) Error() string { return Detailed(b.err) }
func (b brief) Unwrap() error { return b.err }

// Explainer is an error that may have a message for users. *gallery.Error implements it.
type Explainer interface {
	error
	Explains() bool
}

// firstExplanation returns the outermost error in a chain that is more than the name of a step, or nil.
func firstExplanation(err error) error {
	var outer error
	for ; err != nil; err = errors.Unwrap(err) {
		if explainer, ok := err.(Explainer); ok && outer == nil && explainer.Explains() {
			outer = err
		}
		if _, ok := err.(*detailed); ok && outer != nil {
			return outer
		} else if ok {
			return err
		}
	}
	return nil
}

// markLocations rewrites the parts of text that come from the file and network errors within err.
func markLocations(text string, err error) string {
	if cause := withoutLocation(err); cause != "" {
		return strings.ReplaceAll(text, err.Error(), failuretext.Join(cause, err.Error()))
	}
	switch err := err.(type) {
	case *detailed, brief:
	case interface{ Unwrap() error }:
		text = markLocations(text, err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			text = markLocations(text, inner)
		}
	}
	return text
}

// withoutLocation returns the cause of an error of the standard library that names a path or an address, or else "".
func withoutLocation(err error) string {
	switch err := err.(type) {
	case *fs.PathError:
		return err.Err.Error()
	case *os.LinkError:
		return err.Err.Error()
	case *net.DNSError:
		return reason(err)
	case *net.OpError:
		if err.Op == "proxyconnect" {
			return Explain(errors.New("the proxy is unreachable"), err).Error()
		}
		if why := reason(err); why != "" {
			return why
		}
		if err.Addr != nil || err.Source != nil {
			return err.Err.Error()
		}
	}
	return ""
}
