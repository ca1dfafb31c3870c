package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"loggia/cluster/consensus"
	"loggia/node/data/stores"
	"loggia/node/member"
)

// bootstrap creates the identity of a new cluster's first node, unless one of its stores belongs to a cluster.
func (n *Node) bootstrap(ctx context.Context, local member.Local) (member.Identity, error) {
	keeper := stores.New(stores.Options{Stores: n.opts.Stores, Dial: n.world.Store, Log: n.log})
	if err := keeper.CheckUnowned(ctx); err != nil {
		return member.Identity{}, secondClusterError(err, "use an empty store")
	}
	if err := ctx.Err(); err != nil {
		return member.Identity{}, err
	}
	return member.Found(local)
}

// notePeer remembers that a node has dialed this one.
func (n *Node) notePeer(from net.Addr) { n.dialedBy.CompareAndSwap(nil, &from) }

// refuseIfDialed stops a node that is about to bootstrap if another node has dialed it. That node belongs to a cluster
// that has a member at this address. Its leader retries faster than this node can elect itself.
func (n *Node) refuseIfDialed() error {
	from := n.dialedBy.Load()
	if from == nil {
		return nil
	}
	host, _, _ := net.SplitHostPort((*from).String())
	cause := errors.New("a node at " + host + " expects a member of its cluster at this address")
	err := secondClusterError(cause, "stop the old cluster's nodes")
	err = fmt.Errorf("%w. In each case, empty %s first", err, n.opts.Data)
	n.raft.raft.Fence(err)
	return err
}

func secondClusterError(cause error, toStartOver string) error {
	return fmt.Errorf("refusing to bootstrap a second cluster: %w. If that cluster still runs, replace cluster.bootstrap with "+
		"cluster.join and a join token. If all its nodes are lost, run `loggia operator restore`. To start a new cluster, %s",
		cause, toStartOver)
}

// soleWriterIndex returns the applied index if this node is the only voter and its region's only node, or else 0.
// Right after the log is opened, nothing in its stores can be newer than that.
func (n *Node) soleWriterIndex() uint64 {
	v := n.m.View()
	servers, err := n.raft.servers()
	otherVoter := slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.Voter && s.ID != string(n.id.Node) })
	if err != nil || otherVoter || !n.raft.raft.Resumed() || len(v.Nodes(n.id.Region)) != 1 {
		return 0
	}
	return v.Index()
}
