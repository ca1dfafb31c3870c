package gallery

import "time"

// Priority determines the order in which replications run.
type Priority string

// The priorities.
const (
	PriorityLow    Priority = "low"
	PriorityNormal Priority = "normal"
	PriorityHigh   Priority = "high"
)

// Rank returns a number that is higher for more urgent priorities. An empty priority counts as normal.
func (p Priority) Rank() int {
	switch p {
	case PriorityLow:
		return 0
	case PriorityHigh:
		return 2
	}
	return 1
}

// Pause records when and by whom a replication was paused.
type Pause struct {
	Since time.Time `cbor:"1,keyasint"`
	By    string    `cbor:"2,keyasint,omitempty"`
}
