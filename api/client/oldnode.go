package client

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"loggia/api/v1"
)

// ErrOldNode matches the error of a node whose release lacks a request's route, method or field. The error also matches
// the kind of the response, such as gallery.ErrNotFound.
var ErrOldNode = errors.New("the node's release does not support this request; upgrade all nodes (loggia members shows their builds)")

type oldNodeError struct {
	error
	unsupported string // a value of v1.UnsupportedHeader
}

func (e oldNodeError) Error() string      { return e.error.Error() + ": " + ErrOldNode.Error() }
func (e oldNodeError) Unwrap() error      { return e.error }
func (oldNodeError) Is(target error) bool { return target == ErrOldNode }

// LacksField reports whether err is an ErrOldNode that is due to the JSON field with this name.
func LacksField(err error, name string) bool {
	e, ok := errors.AsType[oldNodeError](err)
	return ok && e.unsupported == v1.UnsupportedField+strconv.Quote(name)
}

// unsupported returns what the node's release lacks, as a value of v1.UnsupportedHeader, or "" for any other refusal.
// e is zero if the body is not in the API's format.
func unsupported(resp *http.Response, e v1.Error) string {
	if code := resp.Header.Get(v1.UnsupportedHeader); code != "" {
		return code
	}
	if resp.StatusCode != http.StatusMethodNotAllowed {
		return ""
	}
	plain := strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain") // proxies send HTML
	if e.Code != "" || resp.Header.Get("Allow") != "" && plain {
		return v1.UnsupportedRoute
	}
	return ""
}
