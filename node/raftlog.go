package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"loggia/api/peer"
	"loggia/cluster/consensus"
	"loggia/cluster/gossip"
	"loggia/cluster/membership"
	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node/controller/leader"
	"loggia/node/raftclient"
	"loggia/node/service"
)

// raftlog adapts consensus.Node to the interfaces that the node's components declare.
type raftlog struct {
	self  gallery.NodeID
	raft  *consensus.Node
	m     *machine.Machine
	peers *peer.Client
}

// Propose implements raftclient.ProposalLog.
func (r *raftlog) Propose(ctx context.Context, data []byte) (command.Result, error) {
	v, _, err := r.raft.Propose(ctx, data)
	switch {
	case errors.Is(err, consensus.ErrNotLeader):
		return command.Result{}, &gallery.Error{Kind: gallery.ErrNoLeader, Message: "this node is not the leader", Err: err}
	case errors.Is(err, consensus.ErrUnknownOutcome):
		return command.Result{}, &gallery.Error{Kind: gallery.ErrUnknownOutcome, Message: "leadership was lost; the write may or may not take effect", Err: err}
	case errors.Is(err, consensus.ErrTooLarge):
		return command.Result{}, &gallery.Error{Kind: gallery.ErrLimit, Field: "body", Message: "the command is too large for the Raft log", Err: err}
	case err != nil:
		return command.Result{}, &gallery.Error{Kind: gallery.ErrUnavailable, Message: "the Raft log rejected the write", Err: err}
	}
	res, ok := v.(command.Result)
	if !ok {
		return res, fmt.Errorf("unexpected state machine result %T", v)
	}
	return res, nil
}

// IsLeader reports whether this node is the leader.
func (r *raftlog) IsLeader() bool { return r.raft.IsLeader() }

// Leader implements raftclient.ProposalLog.
func (r *raftlog) Leader() (gallery.NodeID, bool) {
	id, _, ok := r.raft.Leader()
	return gallery.NodeID(id), ok
}

// WaitLeader implements raftclient.ProposalLog.
func (r *raftlog) WaitLeader(ctx context.Context) (gallery.NodeID, error) {
	id, err := r.raft.WaitLeader(ctx)
	if err != nil {
		return "", &gallery.Error{Kind: gallery.ErrNoLeader, Message: "no leader is known", Err: err}
	}
	return gallery.NodeID(id), nil
}

// errLeaderGone cancels requests to a leader that was replaced, since it may never respond.
var errLeaderGone = errors.New("the leader changed")

// While returns a context that is also canceled when the given node is no longer the known leader.
func (r *raftlog) While(ctx context.Context, leader gallery.NodeID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // ends with the context
		for {
			changed := r.raft.Changed()
			if id, ok := r.Leader(); !ok || id != leader {
				cancel(errLeaderGone)
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// WaitApplied implements raftclient.ProposalLog. The index must be that of a command.
func (r *raftlog) WaitApplied(ctx context.Context, index uint64) error {
	return r.m.WaitApplied(ctx, index)
}

// Applied returns the index of the last applied command.
func (r *raftlog) Applied() uint64 {
	i, _ := r.m.Applied()
	return i
}

// Settle waits until this node, as the leader, has applied everything that earlier leaders acknowledged.
func (r *raftlog) Settle(ctx context.Context) error {
	if err := r.raft.Settle(ctx); err != nil {
		return &gallery.Error{Kind: gallery.ErrNoLeader, Message: "leadership is changing; try again", Err: err}
	}
	return nil
}

// ReadIndex implements reads.Log.
func (r *raftlog) ReadIndex(ctx context.Context) (uint64, error) {
	i, err := r.raft.ReadIndex(ctx, func(ctx context.Context, id string) (uint64, error) {
		return r.peers.Term(ctx, gallery.NodeID(id))
	})
	if errors.Is(err, consensus.ErrNotLeader) {
		return 0, &gallery.Error{Kind: gallery.ErrNoLeader, Message: "this node is not the leader", Err: err}
	}
	return i, err
}

// servers returns the Raft configuration.
func (r *raftlog) servers() ([]consensus.Server, error) { return r.raft.Servers() }

// seats implements upkeep.Raft.
type seats struct{ r *raftlog }

func (s seats) Servers() ([]leader.Server, error) {
	all, err := s.r.servers()
	var out []leader.Server
	for _, v := range all {
		out = append(out, leader.Server{ID: gallery.NodeID(v.ID), Voter: v.Voter})
	}
	return out, err
}

func (s seats) AddVoter(ctx context.Context, id gallery.NodeID, addr string) error {
	return s.r.raft.AddVoter(ctx, string(id), addr)
}

func (s seats) AddStandby(ctx context.Context, id gallery.NodeID, addr string) error {
	return s.r.raft.AddStandby(ctx, string(id), addr)
}

func (s seats) Remove(ctx context.Context, id gallery.NodeID) error {
	return s.r.raft.Remove(ctx, string(id))
}

func (s seats) Transfer(ctx context.Context) error { return s.r.raft.TransferLeadership(ctx) }

// group implements service.Cluster.
type group struct {
	r      *raftlog
	gossip *gossip.Gossip
}

func (g group) Leader() (gallery.NodeID, bool) { return g.r.Leader() }

func (g group) Servers() ([]service.Server, error) {
	all, err := g.r.servers()
	var out []service.Server
	for _, v := range all {
		out = append(out, service.Server{ID: gallery.NodeID(v.ID), Address: v.Address, Voter: v.Voter})
	}
	return out, err
}

func (g group) TransferLeadership(ctx context.Context) error {
	if err := g.r.raft.TransferLeadership(ctx); err != nil {
		return &gallery.Error{Kind: gallery.ErrUnavailable, Op: "transfer leadership", Err: err}
	}
	return nil
}

func (g group) Alive(id gallery.NodeID) string { return string(g.gossip.State(string(id))) }

func (g group) JoinToken(id gallery.TokenID, secret [32]byte) (string, error) {
	cluster := g.r.m.View().Cluster()
	if cluster == nil {
		return "", &gallery.Error{Kind: gallery.ErrUnavailable, Message: "the cluster is not bootstrapped yet"}
	}
	ca, err := pki.HashPEM(cluster.CACert)
	if err != nil {
		return "", err
	}
	return membership.Token{CA: ca, ID: string(id), Secret: secret}.Format()
}

// stateMachine adapts machine.Machine to package consensus.
type stateMachine struct{ *machine.Machine }

func (m stateMachine) Snapshot() (consensus.Snapshot, error) { return m.Machine.Snapshot(), nil }

func (m stateMachine) Restore(r io.Reader) error { return m.Machine.Restore(r) }

// halted holds the fatal error of a node, if it has had one.
type halted struct{ err atomic.Pointer[error] }

func (h *halted) set(err error) { h.err.CompareAndSwap(nil, &err) }

func (h *halted) get() error {
	if p := h.err.Load(); p != nil {
		return *p
	}
	return nil
}

// clusterVersion returns the cluster version in this node's state, or 0 before bootstrap.
func (n *Node) clusterVersion() uint32 { return raftclient.ClusterVersion(n.machine) }

// understands asks a member for the newest cluster version that it accepts.
func (n *Node) understands(ctx context.Context, id gallery.NodeID) (uint32, error) {
	if id == n.id.Node {
		return n.versionLimit(), nil
	}
	return n.peers.Understands(ctx, id)
}
