package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
)

// tightestMaxStale returns the lowest staleness limit of any gallery, or 0 if none has one.
func (n *Node) tightestMaxStale() (limit time.Duration) {
	for _, g := range n.machine.View().Galleries("") {
		if g.MaxStale > 0 && (limit == 0 || g.MaxStale < limit) {
			limit = g.MaxStale
		}
	}
	return limit
}

const (
	confirmationTimeout = 5 * time.Second // half of the time that a forwarded write may take
	confirmationPause   = 50 * time.Millisecond
)

// UnconfirmedRegions returns the regions with a node that does not confirm in time that it has applied this node's
// current state. Regions that a version does not target count too: they may have missed its removal as well.
func (g group) UnconfirmedRegions(ctx context.Context) (regions []gallery.RegionName) {
	ctx, cancel := context.WithTimeout(ctx, confirmationTimeout)
	defer cancel()
	view := g.r.m.View()
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, row := range view.Nodes("") {
		calls.Go(func() {
			if row.ID != g.r.self && !g.hasApplied(ctx, row.ID, view.Index()) {
				mu.Lock()
				defer mu.Unlock()
				regions = append(regions, row.Region)
			}
		})
	}
	calls.Wait()
	slices.Sort(regions)
	return slices.Compact(regions)
}

// hasApplied waits until a node has applied a recent index. A node of any release knows the state's hash at that
// index once it has.
func (g group) hasApplied(ctx context.Context, id gallery.NodeID, index uint64) bool {
	if g.Alive(id) == "dead" {
		return false
	}
	g.r.raft.Expedite(string(id))
	for {
		_, err := g.r.peers.HashAt(ctx, id, index)
		if !errors.Is(err, gallery.ErrNotFound) || backoff.Sleep(ctx, confirmationPause) != nil {
			return err == nil
		}
	}
}
