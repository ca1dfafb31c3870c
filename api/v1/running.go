package v1

// TrackParam is a query parameter of any request. Its value is a random id of at most 64 bytes, under which the same
// caller can get the request's RequestState while it runs.
const TrackParam = "track"

// RequestState tells a client that waits for a response whether to keep waiting.
type RequestState struct {
	Running bool `json:"running"` // a node has received the request and has not finished it
	// BlockedSeconds is how long that node has been waiting for the next part of the request's body.
	BlockedSeconds float64 `json:"blockedSeconds,omitempty"`
}
