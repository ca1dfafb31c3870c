package leader

import (
	"cmp"
	"context"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/schedule"
)

// reconcileRoles makes the Raft configuration match the nodes' desired roles. Those come from an operator's join token
// or promotion. A node's health never triggers a change (C5).
func (l *Leader) reconcileRoles(ctx context.Context) error {
	return schedule.Reconciler{
		State: l.o.State,
		Step: func(ctx context.Context, v *state.View) time.Duration {
			step, err := l.changeOneServer(ctx, v)
			if err != nil && ctx.Err() == nil {
				l.o.Log.Warn("changing the raft configuration failed; retrying", "error", err)
			}
			wait := time.Minute
			if step || err != nil {
				wait = time.Second
			}
			return wait
		},
	}.Run(ctx)
}

// changeOneServer makes at most one change to the Raft configuration, and reports whether it did.
func (l *Leader) changeOneServer(ctx context.Context, v *state.View) (bool, error) {
	servers, err := l.o.Raft.Servers()
	if err != nil {
		return false, err
	}
	have := map[gallery.NodeID]bool{} // id -> voter
	for _, s := range servers {
		have[s.ID] = s.Voter
	}

	voters, kept := 0, false // the voters that stay, and whether a removed voter is still needed for a quorum
	for _, s := range servers {
		switch {
		case v.Node(s.ID) != nil:
			if s.Voter {
				voters++
			}
		case s.ID == l.o.Self: // handled below
		case s.Voter && !l.keepsQuorum(ctx, have, s.ID, ""):
			kept = true
			l.o.Log.Warn("deferring removal of a voter: the remaining reachable voters would not form a quorum", "node", s.ID)
		default:
			l.o.Log.Info("removing node from the Raft configuration", "node", s.ID)
			return true, l.o.Raft.Remove(ctx, s.ID)
		}
	}

	nodes := v.Nodes("")
	if len(nodes) == 0 { // the first node has not been added yet
		return false, nil
	}
	if v.Node(l.o.Self) == nil && !kept && voters > 0 { // the next leader must be a member, so other changes come first
		l.o.Log.Info("this node was removed; transferring leadership")
		return true, l.o.Raft.Transfer(ctx) // the next leader removes this node from the configuration
	}

	for _, n := range nodes {
		if _, in := have[n.ID]; !in {
			l.o.Log.Info("adding node as a non-voter", "node", n.ID, "region", n.Region)
			return true, l.o.Raft.AddStandby(ctx, n.ID, n.Address)
		}
	}

	for _, n := range promotionCandidates(nodes, have, voters) {
		if !l.keepsQuorum(ctx, have, "", n.ID) {
			l.o.Log.Warn("deferring promotion to voter: the reachable voters would not form a quorum", "node", n.ID, "region", n.Region)
			continue
		}
		l.o.Log.Info("promoting node to voter", "node", n.ID, "region", n.Region)
		return true, l.o.Raft.AddVoter(ctx, n.ID, n.Address)
	}
	return false, nil
}

// pingTimeout is how long a voter may take to respond.
const pingTimeout = 5 * time.Second

// keepsQuorum reports whether a quorum would respond if the node without lost its vote, or the node with gained one.
// Raft uses a new configuration at once, so a change that loses the quorum could not be undone.
func (l *Leader) keepsQuorum(ctx context.Context, voter map[gallery.NodeID]bool, without, with gallery.NodeID) bool {
	all := 0
	answer := 0
	for id, votes := range voter {
		if !votes && id != with || id == without {
			continue
		}
		all++
		if id == l.o.Self {
			answer++
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, pingTimeout)
		if _, err := l.o.Members.Understands(bounded, id); err == nil {
			answer++
		}
		cancel()
	}
	return 2*answer > all
}

// maxVoters limits the voters. More would slow down writes for little gain in fault tolerance.
const maxVoters = 7

// promotionCandidates returns the nodes to promote, in order of preference. Regions without a voter come first. The
// number of voters stays odd between changes, so a second voter is added only when a third is waiting too.
func promotionCandidates(nodes []*gallery.Node, voter map[gallery.NodeID]bool, voters int) []*gallery.Node {
	var waiting []*gallery.Node
	held := map[gallery.RegionName]int{}
	for _, n := range nodes {
		switch {
		case voter[n.ID]:
			held[n.Region]++
		case n.Seat == gallery.SeatVoter || n.Seat == gallery.SeatWitness:
			waiting = append(waiting, n)
		}
	}
	even := voters%2 == 0
	if len(waiting) == 0 || voters >= maxVoters || !even && len(waiting) < 2 {
		return nil
	}
	slices.SortStableFunc(waiting, func(a, b *gallery.Node) int {
		return cmp.Or(cmp.Compare(held[a.Region], held[b.Region]), a.Joined.Compare(b.Joined), cmp.Compare(a.ID, b.ID))
	})
	return waiting
}
