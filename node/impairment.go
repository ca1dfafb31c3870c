package node

import (
	"context"
	"slices"
	"time"

	"loggia/cluster/gossip"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/data/stores"
)

const (
	impairmentInterval = 5 * time.Second
	// leaderlessAfter is twice the interval at which an idle node confirms its state with the leader.
	leaderlessAfter = 30 * time.Second
)

// advertiseImpairment tells the other nodes when this one cannot do its share of the work. See Roster.TakesWork.
func (n *Node) advertiseImpairment(ctx context.Context, repos *stores.RepositoryCache) error {
	usable := func(s *gallery.Store) bool { return repos.Has(s.ID) && repos.Down(s.ID) == nil }
	for backoff.Sleep(ctx, impairmentInterval) == nil {
		noIndex := repos.IndexImpaired()
		n.indexFaultKnown.Store(noIndex && n.gossip.Impairment().NoIndex)
		n.gossip.SetImpairment(gossip.Impairment{
			NoLeader: n.reads.Age() > leaderlessAfter,
			NoStore:  !slices.ContainsFunc(n.machine.View().Stores(n.id.Region), usable),
			NoIndex:  noIndex,
		})
	}
	return nil
}
