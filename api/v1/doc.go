// Package v1 holds the JSON types of Loggia's own HTTP API. See docs/reference/http-api.md.
//
// The types and their field comments are published in docs/reference/openapi.json: run make docs after a change.
package v1

// Request and response headers.
const (
	// RequestIDHeader is the idempotency key of a write. A repeat within one day gets the response of the first
	// request.
	RequestIDHeader = "Loggia-Request-Id"
	// AgeHeader is the age in seconds of the state behind a response. It is set only if that state may be stale.
	AgeHeader = "Loggia-State-Age"
	// UncheckedHeader, set to "1" in a request for frames, lets the node skip verifying them. The client verifies each
	// frame itself, and requests corrupt ones again without the header.
	UncheckedHeader = "Loggia-Unchecked"
	// WindowHeader, in a request for frames, is the number of such requests that the client keeps in flight on a long
	// link. The node then does not take them for those of many clients.
	WindowHeader = "Loggia-Window"
	// ExtraHeader is "1" in a request for frames, or with a batch, that is beyond the client's usual number. A node that is
	// short of descriptors refuses it with 429, and it is the first to be evicted if it stalls.
	ExtraHeader = "Loggia-Extra"
)
