package v1

import "encoding/json"

// MaxDryRunRequests limits the writes of one dry run.
const MaxDryRunRequests = 4000

// DryRunWrite describes a write request.
type DryRunWrite struct {
	Method      string          `json:"method"`
	Path        string          `json:"path"` // percent-encoded, with the query
	IfMatch     string          `json:"ifMatch,omitempty"`
	IfNoneMatch string          `json:"ifNoneMatch,omitempty"`
	Body        json.RawMessage `json:"body,omitempty"`
}

// DryRunRequest asks what a write would do.
type DryRunRequest struct {
	DryRunWrite
	// More lists deletions that follow the first request, which must be a deletion too.
	More []DryRunWrite `json:"more,omitempty"`
}

// DryRun is what the writes would do now. Effects and Warnings are sentences for people, and describe the writes that
// would succeed.
type DryRun struct {
	Effects  []string `json:"effects"`
	Warnings []string `json:"warnings"`
	// LostAliases repeats the warnings about latest or a channel that would be left without a version.
	LostAliases []Warning `json:"lostAliases,omitempty"`
	Refusal     *Refusal  `json:"refusal,omitempty"`  // of the first write that would fail
	Refusals    []Refusal `json:"refusals,omitempty"` // all of them, if the request has More
}

// Refusal is the error response that a write would get.
type Refusal struct {
	Request int `json:"request"` // 0 for the first write, 1 for the first of More
	Status  int `json:"status"`
	Error
}
