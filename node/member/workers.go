package member

import (
	"slices"

	"loggia/cluster/gossip"
	"loggia/gallery"
)

// Workers says among which nodes to divide work that has no lease. It implements schedule.Liveness.
//
// Gossip calls a node alive as long as any path leads to it, even if it could never finish that work. So each node
// advertises its own impairment, and all others leave it out.
type Workers struct{ Gossip Members }

// Members is the part of *gossip.Gossip that Workers needs.
type Members interface {
	Member(node string) gossip.Member
	Members() []gossip.Member
	Impairment() gossip.Impairment
}

// Alive reports whether a node, which may be this one, should get work.
func (w Workers) Alive(id gallery.NodeID) bool {
	switch m := w.Gossip.Member(string(id)); {
	case m.State == gossip.IsDead:
		return false
	case w.Gossip.Impairment().NoLeader: // the whole cluster may lack one, and moving running work would not help
		return true
	case m.Meta.Impairment.NoLeader:
		return false
	case m.Meta.Impairment.NoStore: // without a better node, it must try and report why the work fails
		return !slices.ContainsFunc(w.Gossip.Members(), func(other gossip.Member) bool {
			return other.Meta.Region == m.Meta.Region && other.State == gossip.IsAlive && other.Meta.Impairment == gossip.Impairment{}
		})
	}
	return true
}
