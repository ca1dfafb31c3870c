package client

import (
	"errors"
	"net/http"
	"strings"

	"loggia/api/v1"
)

// ErrOldNode matches the error of a node whose release lacks a request's route, method or field. The error also matches
// the kind of the response, such as gallery.ErrNotFound.
var ErrOldNode = errors.New("the node's release does not support this request; upgrade all nodes (loggia members shows their builds)")

type oldNodeError struct{ error }

func (e oldNodeError) Error() string      { return e.error.Error() + ": " + ErrOldNode.Error() }
func (e oldNodeError) Unwrap() error      { return e.error }
func (oldNodeError) Is(target error) bool { return target == ErrOldNode }

// fromOldNode reports whether a response is an ErrOldNode. Released nodes have no code for it, so their messages decide.
// e is zero if the body is not in the API's format.
func fromOldNode(resp *http.Response, e v1.Error) bool {
	switch resp.StatusCode {
	case http.StatusNotFound:
		return e.Message == e.Resource+": no such route" || strings.HasPrefix(e.Message, "No API exists at the path ")
	case http.StatusBadRequest:
		return e.Target == "body" && strings.Contains(e.Message, "json: unknown field ")
	case http.StatusMethodNotAllowed: // proxies send HTML
		return e.Code != "" || resp.Header.Get("Allow") != "" && strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain")
	}
	return false
}
