package node

import (
	"context"

	v1 "loggia/api/v1"
	"loggia/node/health"
	"loggia/node/history"
	"loggia/node/raftclient"
)

func (n *Node) newHistoryGuard() *history.Guard {
	var stores []string
	for _, s := range n.config.Stores {
		stores = append(stores, s.Name)
	}
	o := history.Options{
		Client:  history.Client{Self: n.id.Node, Secret: n.id.Secret, Network: n.world.Network},
		Address: n.config.Advertise,
		Seeds:   n.config.Cluster.Join,
		Stores:  stores,
		Dir:     n.dir.Raft(),
		State:   n.machine,
		Timeout: n.dialTimeout(),
		Now:     n.world.Now,
		Log:     n.logger("history"),
	}
	if n.id.Visitor == nil { // an exchange needs the same secret on both sides
		o.Former, o.RestoredAt = n.id.Former, n.id.RestoredAt()
	}
	return history.New(o)
}

// checkHistory keeps a node from starting if it is a copy, was removed, or has lost entries that a peer has. Raft opens no
// connection before this has returned.
func (n *Node) checkHistory(ctx context.Context) error {
	n.reads = raftclient.NewReads(n.id.Node, n.raft, n.peers, n.machine.View().Meta().Time)
	n.life.onStop("history", func(context.Context) error { n.history.Close(); return nil })
	return n.history.Start(ctx, n.raft.raft, n.reads)
}

// afterHistoryCheck delays a loop that writes to the Raft log or outside the stores until the node has read its stores'
// catalogs, and has caught up with them.
func (n *Node) afterHistoryCheck(loop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if n.history.Await(ctx) != nil {
			return nil
		}
		return loop(ctx)
	}
}

// heldState reports a node whose state is outdated, and a second cluster that a recovery or restore has created.
type heldState struct{ n *Node }

// Problems implements health.Source.
func (h heldState) Problems() (out []v1.Problem) {
	if split := h.n.history.Split(); split != nil {
		kind := health.SplitCluster
		if split.Restored {
			kind = health.RestoredCopy
		}
		out = append(out, kind.New(v1.Problem{Subject: "cluster", Detail: split.Detail, Advice: split.Advice}))
	}
	if err := h.n.history.Outdated(); err != nil {
		out = append(out, h.n.problem(health.OutdatedState, err.Error(), "Point clients at another node meanwhile."))
	}
	return out
}
