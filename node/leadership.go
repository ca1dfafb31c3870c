package node

import (
	"context"
	"fmt"
	"time"

	"loggia/gallery"
	"loggia/node/links"
)

// declineAfterYield is how long a node that could not commit as the leader is not made the leader again. Pings pass
// the links that cause this.
const declineAfterYield = 10 * time.Minute

// leadership implements links.Leadership.
type leadership struct{ n *Node }

func (l leadership) View() (v links.View) {
	raft, state := l.n.raft.raft, l.n.machine.View()
	servers, _ := raft.Servers() // fails only during shutdown
	v.Members = make([]links.Member, 0, len(servers))
	for _, s := range servers {
		id := gallery.NodeID(s.ID)
		row := state.Node(id)
		v.Members = append(v.Members, links.Member{ID: id, Voter: s.Voter, Witness: row.IsWitness(), Removed: row == nil})
	}
	for _, id := range raft.Unresponsive() {
		v.Unresponsive = append(v.Unresponsive, gallery.NodeID(id))
	}
	v.Leader, _ = l.n.raft.Leader()
	stalled, _ := l.n.progress.badLinks.Load().(string)
	v.Declines = stalled != "" || time.Since(raft.Progress().Yielded) < declineAfterYield
	return v
}

func (l leadership) HandOver(ctx context.Context, to gallery.NodeID) error {
	if err := l.n.peers.TestLink(ctx, to); err != nil { // unlike a failed transfer, this delays no write
		return err
	}
	return l.n.raft.raft.TransferLeadershipTo(ctx, string(to))
}

// preferredSuccessors implements consensus.Options.Successors.
func (n *Node) preferredSuccessors() (ids []string) {
	for _, id := range n.links.Preferred(leadership{n}.View().Members) {
		ids = append(ids, string(id))
	}
	return ids
}

// successorTimeout limits each wait of an operator's transfer: for the target's response, and for the election.
const successorTimeout = 5 * time.Second

// TransferLeadership moves the leadership away from the node from, to the voter to or else to the best one. Only from
// itself starts a transfer. Any other node just reports the result, so a repeated request changes nothing.
func (c clusterControl) TransferLeadership(ctx context.Context, from, to gallery.NodeID) error {
	fail := func(kind gallery.Kind, message string, err error) error {
		return &gallery.Error{Kind: kind, Op: "transfer leadership", Message: message, Err: err}
	}
	switch {
	case from != c.log.self || to == from || !c.log.IsLeader():
	case to == "":
		if err := c.log.raft.TransferLeadership(ctx); err != nil {
			return fail(gallery.ErrUnavailable, "", err)
		}
	default:
		bounded, cancel := context.WithTimeout(ctx, successorTimeout)
		defer cancel()
		if _, err := c.log.peers.Term(bounded, to); err != nil {
			return fail(gallery.ErrNotAllowed, fmt.Sprintf("the leader does not reach node %s; see loggia region links", to), nil)
		}
		if err := c.log.raft.TransferLeadershipTo(ctx, string(to)); err != nil {
			return fail(gallery.ErrUnavailable, "", err)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	switch leader, err := c.log.WaitLeader(ctx); {
	case err != nil:
		return fail(gallery.ErrUnknownOutcome, "this node has not heard of a new leader; see loggia operator raft list-peers", nil)
	case leader == to, to == "" && leader != from:
		return nil
	case to == "":
		return fail(gallery.ErrUnavailable, "the same node won the election", nil)
	default:
		return fail(gallery.ErrConflict, fmt.Sprintf("node %s won the election instead; see loggia region links", leader), nil)
	}
}
