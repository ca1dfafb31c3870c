package node

import (
	"context"
	"math/rand/v2"
	"time"

	"loggia/internal/backoff"
)

// gossipJoinInterval is how often a node tries to reach the members that gossip does not list as alive.
const gossipJoinInterval = 10 * time.Second

// maxGossipJoins limits the nodes that are contacted at once. Each sends its list of all members.
const maxGossipJoins = 8

// maintainGossip joins the gossip of missing members, at their addresses in the cluster state.
func (n *Node) maintainGossip(ctx context.Context) error {
	for {
		var addrs []string
		v, watch := n.machine.Watched()
		for _, row := range v.Nodes("") {
			if row.ID != n.id.Node && row.GossipAddress != "" && n.gossip.State(string(row.ID)) != "alive" {
				addrs = append(addrs, row.GossipAddress)
			}
		}
		rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
		addrs = addrs[:min(len(addrs), maxGossipJoins)]
		if len(addrs) > 0 {
			bounded, cancel := context.WithTimeout(ctx, gossipJoinInterval)
			if err := n.gossip.Join(bounded, addrs); err != nil && ctx.Err() == nil {
				n.log.Debug("failed to join gossip", "error", err)
			}
			cancel()
		}
		bounded, cancel := context.WithTimeout(ctx, gossipJoinInterval)
		_ = watch.Wait(bounded) // a change and a timeout both start the next pass
		cancel()
		select {
		case <-ctx.Done():
			return nil
		default:
		}
	}
}

// warmInterval is how often the spare connections are checked. Each saves two round trips during a failover.
const warmInterval = 5 * time.Second

// keepWarm keeps spare Raft connections to all voters open. links.Pinger does the same for peer connections.
func (n *Node) keepWarm(ctx context.Context) error {
	t := time.NewTicker(warmInterval)
	defer t.Stop()
	for {
		if err := n.raft.raft.Warm(ctx); err != nil {
			n.log.Debug("no spare connection to a voter", "error", err)
		}

		changed := n.raft.raft.Changed()
		select {
		case <-t.C:
			continue
		case <-changed:
		case <-ctx.Done():
			return nil
		}

		// Right after a leader change, leave the open connections to real requests.
		if backoff.Sleep(ctx, 2*time.Second) != nil {
			return nil
		}
	}
}
