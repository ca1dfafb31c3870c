package member

import (
	"slices"
	"time"

	"loggia/cluster/gossip"
	"loggia/gallery"
	"loggia/node/links"
	"loggia/node/raftclient"
)

// refuteTime is how long a running node may need to refute that it is dead.
const refuteTime = 5 * time.Second

// Gossip is the part of *gossip.Gossip that a Roster needs.
type Gossip interface {
	Member(node string) gossip.Member
	Members() []gossip.Member
	Impairment() gossip.Impairment
	Hail(node string)
}

// Roster alone answers whether a node is there. Gossip and the table of links only hold observations. Each of its
// predicates has one meaning, and may be asked about this node too.
type Roster struct {
	Self    gallery.NodeID
	State   raftclient.State
	Gossip  Gossip
	Links   *links.Table
	Inquiry *Inquiry
}

// Alive reports whether gossip has not declared a node dead. All nodes get about the same answer, so they can divide
// work by it. It stays true for 30 seconds or more after a crash.
func (r Roster) Alive(id gallery.NodeID) bool {
	return r.Gossip.Member(string(id)).State != gossip.IsDead
}

// TakesWork reports whether a node is alive, and should get work that has no lease. A node is alive as long as any path
// leads to it, even if it could never finish that work, so it advertises its own impairment.
func (r Roster) TakesWork(id gallery.NodeID) bool {
	switch m := r.Gossip.Member(string(id)); {
	case m.State == gossip.IsDead:
		return false
	case r.Gossip.Impairment().NoLeader: // the whole cluster may lack one, and moving running work would not help
		return true
	case m.Meta.Impairment.NoLeader:
		return false
	case m.Meta.Impairment.NoStore, m.Meta.Impairment.NoIndex: // without a better node, it must try and report why the work fails
		return !r.HasUnimpairedNode(m.Meta.Region)
	}
	return true
}

// HasUnimpairedNode reports whether gossip knows a live node of a region that advertises no impairment.
func (r Roster) HasUnimpairedNode(region string) bool {
	return slices.ContainsFunc(r.Gossip.Members(), func(m gossip.Member) bool {
		return m.Meta.Region == region && m.State == gossip.IsAlive && m.Meta.Impairment == gossip.Impairment{}
	})
}

// CanSubstitute reports whether this node may leave work to another. Unlike TakesWork, it is false in case of doubt.
func (r Roster) CanSubstitute(id gallery.NodeID) bool {
	m := r.Gossip.Member(string(id))
	well := m.State == gossip.IsAlive && m.Meta.Impairment == gossip.Impairment{}
	return id != r.Self && well && r.Reaches(id)
}

// Reaches reports whether a request from this node to another is likely to get a response. Use it to choose a peer.
// Gossip decides for a link that has not been used lately.
func (r Roster) Reaches(id gallery.NodeID) bool {
	if state := r.Links.Link(r.Self, id).State; state != links.Unknown {
		return state == links.Up
	}
	return r.Alive(id)
}

// Missing reports whether an operator is told that a node is down. Unlike Alive, it also counts a node that gossip has
// not heard of, and one whose links are down and of which nobody has heard for 20 seconds. It does not count one that
// may be about to refute its death.
func (r Roster) Missing(id gallery.NodeID) bool { return r.Shown(id) != gossip.IsAlive }

// Shown returns a node's state for the list of members. A missing node is dead or unknown.
func (r Roster) Shown(id gallery.NodeID) gossip.Alive {
	if r.isSilent(id) {
		return gossip.IsDead
	}
	m := r.Gossip.Member(string(id))
	if time.Since(m.Accused) < refuteTime && r.seemsToRun(id) {
		return gossip.IsAlive // a node that returns from an outage declares those dead that it suspected meanwhile
	}
	return m.State
}

// seemsToRun reports whether this node has heard of another lately, or knows of no link to it that is down.
func (r Roster) seemsToRun(id gallery.NodeID) bool {
	if time.Since(r.Links.LastHeard(id)) < maxGap {
		return true
	}
	return !slices.ContainsFunc(r.Links.Failures(), func(l links.Ends) bool { return l.To == id })
}

func (r Roster) inGossip(id gallery.NodeID) bool {
	return r.Gossip.Member(string(id)).State == gossip.IsAlive
}

// NodesIn lists the nodes of a region, or of all regions for "". Those that this node does not reach come last.
func (r Roster) NodesIn(region gallery.RegionName) []gallery.NodeID {
	var reached, others []gallery.NodeID
	for _, row := range r.State.View().Nodes(region) {
		if r.Reaches(row.ID) {
			reached = append(reached, row.ID)
		} else {
			others = append(others, row.ID)
		}
	}
	return append(reached, others...)
}

// HeldVersion returns a member's cluster.hold_version; 0 means no hold.
func (r Roster) HeldVersion(id gallery.NodeID) uint32 {
	return r.Gossip.Member(string(id)).Meta.HoldVersion
}
