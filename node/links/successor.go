package links

import (
	"cmp"
	"slices"
	"time"

	"loggia/gallery"
)

// After an outage, a link must work for a hold-down time before it is a reason to move the leadership. The time grows
// with each outage, so the leadership comes to rest while links flap.
const (
	firstHoldDown  = 20 * time.Second
	secondHoldDown = 2 * time.Minute
	maxHoldDown    = 10 * time.Minute
)

func holdDown(outages int) time.Duration {
	switch outages {
	case 1:
		return firstHoldDown
	case 2:
		return secondHoldDown
	}
	return maxHoldDown
}

// recovering reports whether a link has come back from an outage within some time.
func (l Link) recovering(within time.Duration) bool {
	return l.State == Up && l.Outages > 0 && time.Since(l.Since) < within
}

// outages includes the current failure.
func (l Link) outages() int {
	switch {
	case l.State == Down:
		return l.Outages + 1
	case l.recovering(outageMemory):
		return l.Outages
	}
	return 0
}

// pair is both directions between a possible leader and a node. The leader sends Raft entries over out, and receives
// writes and read barriers over in.
type pair struct{ out, in Link }

func (t *Table) betweenLocked(leader, node gallery.NodeID) pair {
	return pair{t.linkLocked(leader, node), t.linkLocked(node, leader)}
}

func (p pair) down() bool { return p.out.State == Down || p.in.State == Down }

// up needs no report from the node.
func (p pair) up() bool { return p.out.State == Up && p.in.State != Down }

func (p pair) outages() int { return max(p.out.outages(), p.in.outages()) }

func (p pair) recovering(within time.Duration) bool {
	return p.out.recovering(within) || p.in.recovering(within)
}

// candidate is a voter, compared with this node as the leader.
type candidate struct {
	Member
	gain      int  // how many more nodes it would serve; may be negative
	untested  int  // how many of the nodes that are served now it has not tried to reach
	unsteady  bool // a link of it has failed lately; a witness can wait longer for that than a stranded node
	unfit     bool // it is known to be a bad choice
	electable bool // it has been seen to reach a quorum
}

// candidates returns the other voters, the best first.
func (t *Table) candidates(members []Member) (out []candidate) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range members {
		if m.Voter && m.ID != t.self {
			out = append(out, t.rateLocked(m, members))
		}
	}
	slices.SortStableFunc(out, compareCandidates)
	return out
}

func compareCandidates(a, b candidate) int {
	last := func(yes bool) int {
		if yes {
			return 1
		}
		return 0
	}
	return cmp.Or(last(a.unfit)-last(b.unfit), b.gain-a.gain, last(a.Witness)-last(b.Witness))
}

func (t *Table) rateLocked(voter Member, members []Member) candidate {
	c := candidate{Member: voter}
	voters, votes := 0, 0
	for _, m := range members {
		now, then := t.betweenLocked(t.self, m.ID), t.betweenLocked(voter.ID, m.ID)
		if m.Voter {
			voters++
		}
		if m.Voter && then.out.State == Up {
			votes++
		}
		// A restart of the node is an outage of both pairs, so only the difference counts against the candidate.
		extraOutages := then.outages() - now.outages()
		lessSteady := m.ID != t.self && extraOutages > 0
		c.unsteady = c.unsteady || lessSteady && then.recovering(holdDown(then.outages()+1))
		switch {
		case m.Removed:
		case now.down():
			held := extraOutages >= 0 && then.recovering(holdDown(then.outages()))
			if then.up() && !held {
				c.gain++
			}
		case then.down():
			c.gain--
		case lessSteady && then.recovering(holdDown(then.outages())):
			c.gain--
		case !then.up():
			c.untested++
		}
	}
	c.unfit = voter.Removed || t.rows[voter.ID].declines || t.linkLocked(t.self, voter.ID).State == Down
	c.electable = 2*votes > voters
	return c
}

// Preferred returns the voters that would be the best successors of this node, if it has to give up the leadership.
func (t *Table) Preferred(members []Member) (ids []gallery.NodeID) {
	all := t.candidates(members)
	for _, c := range all {
		if compareCandidates(c, all[0]) == 0 {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// betterLeaders returns the voters that should lead instead of this node, the best first. They serve more nodes, or
// as many if only this node is a witness.
func (t *Table) betterLeaders(members []Member) []candidate {
	witness := slices.ContainsFunc(members, func(m Member) bool { return m.ID == t.self && m.Witness })
	return slices.DeleteFunc(t.candidates(members), func(c candidate) bool {
		equal := c.gain == 0 && !c.unsteady
		relieves := witness && !c.Witness && equal
		return c.unfit || !c.electable || c.gain <= 0 && !relieves
	})
}
