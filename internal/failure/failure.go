// Package failure gives an error two forms: the cause alone, which anyone may see, and the cause with details, which is
// for operators and the server log. The details reveal the location of a store, a key provider, a proxy or a file on a node.
//
// Code whose errors would reveal a location builds them with New or Wrap. Code that shows an error to a client, or
// records it in a row that a tenant can read, calls Cause.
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

// detailed is an error that keeps its cause, which names no location, separate from its details.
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

// Explain appends to cause the reason why the system call or connection in err has failed. If it cannot tell the
// reason, it returns cause unchanged. The result does not wrap err.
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
// If the chain contains an error from New or Wrap, the text starts with that error's cause, and omits the prefixes that
// callers have added while wrapping it. If one of the wrappers is an Explainer with a message, the text starts at the
// outermost such wrapper instead. The paths and addresses in errors of the standard library are marked as details too.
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

// firstExplanation returns the error at which the text of Detailed starts. That is the first error from New or Wrap in
// the chain, or the outermost Explainer with a message that wraps it. It returns nil if the chain has no error from New
// or Wrap.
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

// markLocations finds the file and network errors within err, and marks their messages in text as details, so that
// Cause removes their paths and addresses.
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
