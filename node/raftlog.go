package node

import (
	"context"
	"errors"
	"fmt"
	"io"

	"loggia/api/peer"
	"loggia/cluster/consensus"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/leader"
)

// raftlog adapts consensus.Node to the interfaces that the node's components declare.
type raftlog struct {
	self    gallery.NodeID
	raft    *consensus.Node
	machine *machine.Machine
	peers   *peer.Client
}

// Propose implements raftclient.ProposalLog.
func (r *raftlog) Propose(ctx context.Context, data []byte) (command.Result, error) {
	v, _, err := r.raft.Propose(ctx, data)
	switch {
	case errors.Is(err, consensus.ErrNotLeader):
		return command.Result{}, &gallery.Error{Kind: gallery.ErrNoLeader, Message: "this node is not the leader", Err: err}
	case errors.Is(err, consensus.ErrUnknownOutcome):
		return command.Result{}, &gallery.Error{
			Kind:    gallery.ErrUnknownOutcome,
			Message: "leadership was lost; the write may or may not take effect",
			Err:     err,
		}
	case errors.Is(err, consensus.ErrTooLarge):
		return command.Result{}, &gallery.Error{
			Kind:    gallery.ErrLimit,
			Field:   "body",
			Message: "the command is too large for the Raft log",
			Err:     err,
		}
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
	return r.machine.WaitApplied(ctx, index)
}

// Applied returns the index of the last applied command.
func (r *raftlog) Applied() uint64 {
	i, _ := r.machine.Applied()
	return i
}

// WaitLeaderReady waits until this node, as the leader, has applied everything that earlier leaders acknowledged.
func (r *raftlog) WaitLeaderReady(ctx context.Context) error {
	if err := r.raft.Settle(ctx); err != nil {
		return &gallery.Error{Kind: gallery.ErrNoLeader, Message: "leadership is changing; try again", Err: err}
	}
	return nil
}

// ReadIndex implements raftclient.ReadLog.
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

// seats implements leader.Raft.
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

// stateMachine adapts machine.Machine to package consensus.
type stateMachine struct{ *machine.Machine }

func (m stateMachine) Snapshot() (consensus.Snapshot, error) { return m.Machine.Snapshot(), nil }

func (m stateMachine) Restore(r io.Reader) error { return m.Machine.Restore(r) }

// SnapshotIndex lets package consensus check a snapshot's metadata against its content.
func (stateMachine) SnapshotIndex(r io.Reader) (uint64, error) {
	summary, err := state.Inspect(r)
	return summary.Index, err
}
