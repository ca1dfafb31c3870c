package member

import (
	"loggia/cluster/gossip"
	"loggia/gallery"
	"loggia/node/links"
	"loggia/node/raftclient"
)

// Roster combines the members in the cluster state with what gossip and the table of links know about them.
type Roster struct {
	State  raftclient.State
	Gossip *gossip.Gossip
	Links  *links.Table
}

// Alive reports whether gossip does not consider a node dead. Use Workers to divide work, and Reaches to choose a peer.
func (r Roster) Alive(id gallery.NodeID) bool { return r.Gossip.State(string(id)) != "dead" }

// Reachable reports whether gossip is in touch with a node. Unlike Alive, it is false for one that it has not heard of.
func (r Roster) Reachable(id gallery.NodeID) bool { return r.Gossip.State(string(id)) == "alive" }

// Reaches reports whether a request from this node to another is likely to get a response.
func (r Roster) Reaches(id gallery.NodeID) bool { return r.Links.Reachable(id) }

// NodesIn lists the nodes of a region, or of all regions for "". Those that this node does not reach come last.
func (r Roster) NodesIn(region gallery.RegionName) []gallery.NodeID {
	var alive, dead []gallery.NodeID
	for _, row := range r.State.View().Nodes(region) {
		if r.Reaches(row.ID) {
			alive = append(alive, row.ID)
		} else {
			dead = append(dead, row.ID)
		}
	}
	return append(alive, dead...)
}

// HeldVersion returns a member's cluster.hold_version; 0 means no hold.
func (r Roster) HeldVersion(id gallery.NodeID) uint32 {
	return r.Gossip.Member(string(id)).Meta.HoldVersion
}
