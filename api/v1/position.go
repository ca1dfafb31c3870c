package v1

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	// MinPositionHeader in a request is the newest Position that the client has seen, or "none". A node that is behind
	// it, and cannot confirm with a leader that its state is current, responds with 503 NoLeader.
	MinPositionHeader = "Loggia-Min-Position"
	// PositionHeader is the node's Position. It is sent in response to MinPositionHeader.
	PositionHeader = "Loggia-Position"
)

// Position identifies a state of a cluster. The zero value is before all states. Its text is CLUSTER:GENERATION:INDEX,
// or "none".
type Position struct {
	Cluster    string // id
	Generation uint64 // changes with each recovery or restore
	Index      uint64 // of the last applied Raft entry; it also grows across generations
}

// Includes reports whether p is at least as new as other. Positions of different clusters have no order.
func (p Position) Includes(other Position) bool {
	return other == Position{} || p.Cluster == other.Cluster && p.Index >= other.Index
}

// String returns the position as it appears in headers.
func (p Position) String() string {
	if p == (Position{}) {
		return "none"
	}
	return fmt.Sprintf("%s:%d:%d", p.Cluster, p.Generation, p.Index)
}

func (p Position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

func (p *Position) UnmarshalText(text []byte) error {
	if string(text) == "none" {
		*p = Position{}
		return nil
	}
	const maxClusterID = 64
	cluster, numbers, _ := strings.Cut(string(text), ":")
	generationText, indexText, _ := strings.Cut(numbers, ":")
	generation, generationErr := strconv.ParseUint(generationText, 10, 64)
	index, indexErr := strconv.ParseUint(indexText, 10, 64)
	unprintable := func(r rune) bool { return r <= ' ' || r > '~' }
	if generationErr != nil || indexErr != nil || cluster == "" || len(cluster) > maxClusterID ||
		strings.ContainsFunc(cluster, unprintable) {
		return fmt.Errorf("%.100q must be none or the value of a %s header", text, PositionHeader)
	}
	*p = Position{cluster, generation, index}
	return nil
}
