package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

// Server is a member of the configuration.
type Server struct {
	ID, Address string
	Voter       bool
}

// Servers returns the latest configuration that this node knows.
func (n *Node) Servers() ([]Server, error) {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, translateError(err)
	}
	return servers(f.Configuration()), nil
}

func servers(c raft.Configuration) []Server {
	var out []Server
	for _, s := range c.Servers {
		out = append(out, Server{string(s.ID), hostPort(s.Address), s.Suffrage == raft.Voter})
	}
	return out
}

// AddVoter adds a node as a voter, or promotes a non-voter.
func (n *Node) AddVoter(ctx context.Context, id, addr string) error {
	return n.wait(ctx, n.raft.AddVoter(raft.ServerID(id), join(id, addr), 0, enqueueTimeout))
}

// AddStandby adds a node as a non-voter.
func (n *Node) AddStandby(ctx context.Context, id, addr string) error {
	return n.wait(ctx, n.raft.AddNonvoter(raft.ServerID(id), join(id, addr), 0, enqueueTimeout))
}

// Remove takes a node out of the configuration.
func (n *Node) Remove(ctx context.Context, id string) error {
	return n.wait(ctx, n.raft.RemoveServer(raft.ServerID(id), 0, enqueueTimeout))
}
