// Package raftclient reaches the Raft leader from any node: proposals, read barriers and forwarded requests.
package raftclient

import (
	"context"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
)

// The interfaces through which a node's components use the cluster state. Each has one implementation outside tests.

// State is this node's copy of the cluster state. *machine.Machine implements it.
type State interface {
	View() *state.View
	// Watched returns a view, and a watch that fires when something that was read from the view changes.
	Watched() (*state.View, *state.Watch)
}

// ReadBarrier waits until State is current. *Reads implements it.
type ReadBarrier interface {
	Barrier(ctx context.Context, consistency string) (age time.Duration, stale bool, err error)
}

// The consistencies of a read barrier.
const (
	Strong  = "strong"  // fails without a leader
	Default = "default" // waits briefly for a leader, and then accepts the local state
	Stale   = "stale"   // does not wait
)

// Reporter commits a command on this node's own behalf, through the leader. *Proposer implements it.
type Reporter interface {
	Report(ctx context.Context, c command.Command) (command.Result, error)
}

// Writer commits a command on the leader. *Proposer implements it.
type Writer interface {
	Propose(ctx context.Context, h command.Header, c command.Command) (command.Result, error)
}

// ClusterVersion returns the cluster version in a node's state, or 0 before bootstrap.
func ClusterVersion(s State) uint32 {
	if c := s.View().Cluster(); c != nil {
		return c.Version
	}
	return 0
}
