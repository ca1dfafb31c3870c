package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"loggia/cluster/membership"
	"loggia/cluster/pki"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/member"
	"loggia/node/service"
)

// clusterControl implements service.Consensus.
type clusterControl struct {
	log    *raftlog
	roster member.Roster
}

func (c clusterControl) Leader() (gallery.NodeID, bool) { return c.log.Leader() }

func (c clusterControl) Servers() ([]service.Server, error) {
	all, err := c.log.servers()
	var out []service.Server
	for _, v := range all {
		out = append(out, service.Server{ID: gallery.NodeID(v.ID), Address: v.Address, Voter: v.Voter})
	}
	return out, err
}

func (c clusterControl) Shown(id gallery.NodeID) string { return string(c.roster.Shown(id)) }

func (c clusterControl) Reaches(id gallery.NodeID) bool { return c.roster.Reaches(id) }

func (c clusterControl) JoinToken(id gallery.TokenID, secret [32]byte) (string, error) {
	cluster := c.log.machine.View().Cluster()
	if cluster == nil {
		return "", &gallery.Error{Kind: gallery.ErrUnavailable, Message: "the cluster is not bootstrapped yet"}
	}
	ca, err := pki.HashPEM(cluster.CurrentKeys().CA.ForNodes().Cert)
	if err != nil {
		return "", err
	}
	return membership.Token{CA: ca, ID: string(id), Secret: secret}.Format()
}

const (
	confirmationTimeout = 5 * time.Second // half of the time that a forwarded write may take
	confirmationPause   = 50 * time.Millisecond
)

// UnconfirmedRegions returns the regions with a node that does not confirm in time that it has applied this node's
// current state. Regions that a version does not target count too: they may have missed its removal as well.
func (c clusterControl) UnconfirmedRegions(ctx context.Context) (regions []gallery.RegionName) {
	ctx, cancel := context.WithTimeout(ctx, confirmationTimeout)
	defer cancel()
	view := c.log.machine.View()
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, row := range view.Nodes("") {
		calls.Go(func() {
			if row.ID != c.log.self && !c.hasApplied(ctx, row.ID, view.Index()) {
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
func (c clusterControl) hasApplied(ctx context.Context, id gallery.NodeID, index uint64) bool {
	if !c.roster.Alive(id) && !c.roster.Reaches(id) { // either may be out of date
		return false
	}
	c.log.raft.Expedite(string(id))
	for {
		_, err := c.log.peers.HashAt(ctx, id, index)
		if !errors.Is(err, gallery.ErrNotFound) || backoff.Sleep(ctx, confirmationPause) != nil {
			return err == nil
		}
	}
}

// tightestMaxStale returns the lowest staleness limit of any gallery, or 0 if none has one.
func (n *Node) tightestMaxStale() (limit time.Duration) {
	for _, g := range n.machine.View().Galleries("") {
		if g.MaxStale > 0 && (limit == 0 || g.MaxStale < limit) {
			limit = g.MaxStale
		}
	}
	return limit
}
