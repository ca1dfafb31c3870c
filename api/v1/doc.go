// Package v1 holds the JSON types of Loggia's own HTTP API. See docs/http-api.md.
//
// The types and their field comments are published in docs/reference/openapi.json: run make docs after a change.
package v1

// Headers of requests and answers.
const (
	// RequestIDHeader names a write: sent again within a day it answers as it did the first time.
	RequestIDHeader = "Loggia-Request-Id"
	// AgeHeader is how old the state was that a read answered from, in seconds, where it may be stale.
	AgeHeader = "Loggia-State-Age"
	// UncheckedHeader: "1" in a request for frames says that the client looks at each itself, and will ask without the header for
	// what is wrong: the node sends what its store gives.
	UncheckedHeader = "Loggia-Unchecked"
)
