package controllertest

import (
	"loggia/cluster/gossip"
	"loggia/gallery"
	"loggia/node/links"
	"loggia/node/member"
)

// Liveness is a schedule.Roster and a schedule.Workforce that gives the same answer to each question.
type Liveness func(gallery.NodeID) bool

func (f Liveness) Alive(id gallery.NodeID) bool     { return f(id) }
func (f Liveness) Reaches(id gallery.NodeID) bool   { return f(id) }
func (f Liveness) TakesWork(id gallery.NodeID) bool { return f(id) }

// Roster returns a real roster with an empty table of links, for which f acts as gossip.
func (f Liveness) Roster(self gallery.NodeID) member.Roster {
	return member.Roster{Self: self, Gossip: gossiped{f}, Links: links.New(self, f), Inquiry: &member.Inquiry{}}
}

type gossiped struct{ alive Liveness }

func (g gossiped) Member(node string) gossip.Member {
	if g.alive(gallery.NodeID(node)) {
		return gossip.Member{ID: node, State: gossip.IsAlive}
	}
	return gossip.Member{ID: node, State: gossip.IsDead}
}

func (gossiped) Hail(string)                   {}
func (gossiped) Members() []gossip.Member      { return nil }
func (gossiped) Impairment() gossip.Impairment { return gossip.Impairment{} }
