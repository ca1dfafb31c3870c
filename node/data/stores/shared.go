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
// The same applies to writes.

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

// ownFailure is why this node cannot read or write a store, while another node can.
type ownFailure struct {
	state  gallery.StoreState
	reason string
}

// overruled reports whether another node has read or written the store since this one reported that it cannot, and
// still serves it.
func (s *store) overruled(row *gallery.Store, last healthReport) bool {
	if len(row.Nodes) < 2 || !slices.Equal(row.Nodes, last.nodes) {
		return false
	}
	if own, _, _ := s.health(); isDown(own) {
		return isDown(last.State) && !isDown(row.State)
	}
	return s.writes.failed() != nil && last.State == gallery.StoreFull && row.State == gallery.StoreOK
}

// disputes reports whether this node, which is not overruled, must correct the recorded state of a store.
func (s *store) disputes(ctx context.Context, row *gallery.Store) bool {
	switch own, _, space := s.health(); {
	case own == gallery.StoreOK && row.State == gallery.StoreFull:
		// The caller then tests a write, which would not notice that either node has reached its reserve.
		return len(row.Nodes) > 1 && space.Fits(2*maxTestSize) && row.Capacity.Fits(2*maxTestSize)
	case own == gallery.StoreFull && row.State == gallery.StoreOK:
		return s.writes.failed() != nil
	case isDown(own) == isDown(row.State):
		return false
	case isDown(own):
		return true
	}
	fresh, _, _ := health(s.store.Space.Check(ctx)) // the other node may only have noticed the failure first
	return !isDown(fresh) && within(ctx, compareInterval, s.writes.tryRead) == nil
}
