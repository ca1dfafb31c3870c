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

// seats keeps the raft configuration what the nodes' seats say. A seat is an operator's committed request (a join
// token, a promotion); nothing here acts on health (C5).
func (l *Leader) seats(ctx context.Context) error {
	return schedule.Reconciler{Watched: l.o.Watched, Step: func(ctx context.Context, v *state.View) time.Duration {
		step, err := l.seat(ctx, v)
		if err != nil && ctx.Err() == nil {
			l.o.Logger.Warn("changing the raft configuration failed; retrying", "error", err)
		}
		wait := time.Minute
		if step || err != nil {
			wait = time.Second
		}
		return wait
	}}.Run(ctx)
}

// seat takes one step: one server is changed at a time. It says whether it did.
func (l *Leader) seat(ctx context.Context, v *state.View) (bool, error) {
	servers, err := l.o.Raft.Servers()
	if err != nil {
		return false, err
	}
	have := map[gallery.NodeID]bool{} // id -> voter
	for _, s := range servers {
		have[s.ID] = s.Voter
	}
	voters, kept := 0, false // voters that stay; whether one has to be kept that was removed
	for _, s := range servers {
		switch {
		case v.Node(s.ID) != nil:
			if s.Voter {
				voters++
			}
		case s.ID == l.o.Self: // below
		case s.Voter && !l.lives(ctx, have, s.ID, ""):
			kept = true
			l.o.Logger.Warn("deferring removal of a voter: the remaining reachable voters would not form a quorum", "node", s.ID)
		default:
			l.o.Logger.Info("removing node from the Raft configuration", "node", s.ID)
			return true, l.o.Raft.Remove(ctx, s.ID)
		}
	}
	nodes := v.Nodes("")
	if len(nodes) == 0 { // the founder is none yet
		return false, nil
	}
	if v.Node(l.o.Self) == nil && !kept && voters > 0 { // else a removed one might lead next, or nobody: then another one gets a vote first
		l.o.Logger.Info("this node was removed; transferring leadership")
		return true, l.o.Raft.Transfer(ctx) // whoever leads then takes it out of the configuration
	}
	for _, n := range nodes {
		if _, in := have[n.ID]; !in {
			l.o.Logger.Info("adding node as a non-voter", "node", n.ID, "region", n.Region)
			return true, l.o.Raft.AddStandby(ctx, n.ID, n.Address)
		}
	}
	for _, n := range next(nodes, have, voters) {
		if !l.lives(ctx, have, "", n.ID) {
			l.o.Logger.Warn("deferring promotion to voter: the reachable voters would not form a quorum", "node", n.ID, "region", n.Region)
			continue
		}
		l.o.Logger.Info("promoting node to voter", "node", n.ID, "region", n.Region)
		return true, l.o.Raft.AddVoter(ctx, n.ID, n.Address)
	}
	return false, nil
}

// patience is how long a voter may take to answer.
const patience = 5 * time.Second

// lives says whether a majority answers once one node has lost its vote, or another one has got one: raft counts by the new configuration at once, and without a
// majority nobody could take the change back.
func (l *Leader) lives(ctx context.Context, voter map[gallery.NodeID]bool, without, with gallery.NodeID) bool {
	all, answer := 0, 0
	for id, votes := range voter {
		if !votes && id != with || id == without {
			continue
		}
		all++
		if id == l.o.Self {
			answer++
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, patience)
		if _, err := l.o.Understands(bounded, id); err == nil {
			answer++
		}
		cancel()
	}
	return 2*answer > all
}

// maxVoters is the most that vote: more cost more than they give.
const maxVoters = 7

// next returns the nodes of which the first that answers is to get a vote: the number of voters is odd whenever no change is
// under way, so a second one waits for a third. Regions without a voter come first.
func next(nodes []*gallery.Node, voter map[gallery.NodeID]bool, voters int) []*gallery.Node {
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
