package v1

import "time"

// The states of a RegionLink.
const (
	LinkUp       = "up"
	LinkDegraded = "degraded" // some pairs of nodes work, and others do not
	LinkDown     = "down"
	LinkUnknown  = "unknown" // it has not been used lately, or its nodes do not report
)

// RegionLink is the direction in which the nodes of one region connect to those of another, or to each other.
// Replication pulls, so the backlog is what Region has yet to fetch from Peer.
type RegionLink struct {
	Region string    `json:"region"`
	Peer   string    `json:"peer"`
	State  string    `json:"state"` // up, degraded, down or unknown
	Since  time.Time `json:"since,omitzero"`
	RTT    float64   `json:"rttSeconds,omitempty"`

	BacklogReplicas int   `json:"backlogReplicas"`
	BacklogBytes    int64 `json:"backlogBytes"` // at most; deduplication may save some

	Failures []LinkFailure `json:"failures,omitempty"`
}

// LinkFailure is a node that gets no response from another.
type LinkFailure struct {
	From  string `json:"from"` // the node's address
	To    string `json:"to"`   // the host:port that it cannot reach
	Error string `json:"error"`
}
