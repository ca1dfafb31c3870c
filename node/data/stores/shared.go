package stores

import (
	"context"
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

// The cluster state has one state for a store, but each node of the region has its own mount or link to it. A store
// counts as readable while any node can read it. A node that cannot reports that once. If another node then reads the
// store, it overrules the report, and the first node raises a problem of its own instead.

// compareInterval is how often a node compares the recorded state of a store with its own.
const compareInterval = 5 * time.Second

func isDown(st gallery.StoreState) bool {
	return st == gallery.StoreUnavailable || st == gallery.StoreForbidden
}

// healthReport is the last state that this node has reported, with the nodes that served the store at the time.
type healthReport struct {
	command.StoreSetState
	nodes []gallery.NodeID
}

// overruled reports whether another node has read the store since this one reported its failure, and still serves it.
func (r healthReport) overruled(row *gallery.Store) bool {
	return isDown(r.State) && !isDown(row.State) && len(row.Nodes) > 1 && slices.Equal(row.Nodes, r.nodes)
}

// disputes reports whether this node must correct the recorded state of a store.
func (s *store) disputes(ctx context.Context, row *gallery.Store, last healthReport) bool {
	switch own, _, _ := s.health(); {
	case isDown(own) == isDown(row.State):
		return false
	case isDown(own):
		return !last.overruled(row)
	}
	fresh, _, _ := health(s.store.Space.Check(ctx)) // the other node may only have noticed the failure first
	return !isDown(fresh) && within(ctx, compareInterval, s.writes.tryRead) == nil
}
