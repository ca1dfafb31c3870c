package status

import (
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/links"
)

// LinkTable is what this node knows about network links. *links.Table implements it.
type LinkTable interface {
	Link(from, to gallery.NodeID) links.Link
	PeerWithLeader() (gallery.NodeID, bool)
}

// Roster tells failed links from nodes that are down. member.Roster implements it.
type Roster interface {
	Missing(gallery.NodeID) bool
	LinkFailed(from, to gallery.NodeID) bool
	FailedLinks() []links.Ends
}

// LinkNeeds says which failed links the cluster needs. It serves one check, and is not safe for concurrent use.
type LinkNeeds struct {
	View   *state.View
	Roster Roster
	Links  LinkTable

	scanned map[gallery.RegionName]bool
	awaited map[links.Ends]bool // by the replicas of the scanned regions
	servers map[placement][]gallery.NodeID
}

type placement struct {
	region gallery.RegionName
	store  gallery.StoreID
}

// Needed reports whether a failed link is a problem. A link of a voter always is, because any voter may have to lead. One
// between non-voters is a problem only while a replica has no other source.
func (n *LinkNeeds) Needed(l links.Ends) bool {
	from, to := n.View.Node(l.From), n.View.Node(l.To)
	if from == nil || to == nil {
		return false
	}
	if from.Seat.Votes() || to.Seat.Votes() {
		return true
	}
	if n.scanned == nil {
		n.scanned = map[gallery.RegionName]bool{}
		n.awaited = map[links.Ends]bool{}
		n.servers = map[placement][]gallery.NodeID{}
	}
	if !n.scanned[from.Region] { // the receiver connects to the source
		n.scanned[from.Region] = true
		for _, r := range n.View.ReplicasOfRegion(from.Region) {
			if !r.Whole() && r.Store != "" && n.View.PauseOf(r) == nil {
				n.noteAwaited(r)
			}
		}
	}
	return n.awaited[l]
}

// noteAwaited records the links from an incomplete replica to the complete ones, unless it has a source.
func (n *LinkNeeds) noteAwaited(r *gallery.Replica) {
	var complete, partial []*gallery.Replica
	for _, other := range n.View.ReplicasOfDisk(r.Key.Disk) {
		switch store := n.View.Store(other.Store); {
		case store == nil || !store.Readable():
		case other.Whole():
			complete = append(complete, other)
		case other.Key != r.Key && n.View.PauseOf(other) == nil:
			partial = append(partial, other)
		}
	}
	if n.hasSource(r, complete, partial) {
		return
	}
	for _, source := range complete {
		for _, from := range n.nodesOf(r) {
			for _, to := range n.nodesOf(source) {
				n.awaited[links.Ends{From: from, To: to}] = true
			}
		}
	}
}

// hasSource reports whether data can flow from a complete replica to r, directly or through partial ones.
func (n *LinkNeeds) hasSource(r *gallery.Replica, complete, partial []*gallery.Replica) bool {
	for receivers := []*gallery.Replica{r}; len(receivers) > 0; receivers = receivers[1:] {
		feeds := func(source *gallery.Replica) bool { return n.mayFetch(receivers[0], source) }
		if slices.ContainsFunc(complete, feeds) {
			return true
		}
		var rest []*gallery.Replica
		for _, other := range partial {
			if feeds(other) {
				receivers = append(receivers, other)
			} else {
				rest = append(rest, other)
			}
		}
		partial = rest
	}
	return false
}

// mayFetch reports whether a node of one replica has a link to a node of another that is not known to be down.
func (n *LinkNeeds) mayFetch(receiver, source *gallery.Replica) bool {
	return slices.ContainsFunc(n.nodesOf(receiver), func(from gallery.NodeID) bool {
		return slices.ContainsFunc(n.nodesOf(source), func(to gallery.NodeID) bool { return n.Links.Link(from, to).State != links.Down })
	})
}

// nodesOf returns the nodes that serve a replica's store and are not missing.
func (n *LinkNeeds) nodesOf(r *gallery.Replica) []gallery.NodeID {
	key := placement{r.Key.Region, r.Store}
	ids, known := n.servers[key]
	if known {
		return ids
	}
	store := n.View.Store(r.Store)
	untracked := store == nil || len(store.Nodes) == 0 // older cluster versions do not record which nodes serve a store
	for _, node := range n.View.Nodes(r.Key.Region) {
		serves := untracked && !node.IsWitness() || !untracked && slices.Contains(store.Nodes, node.ID)
		if serves && !n.Roster.Missing(node.ID) {
			ids = append(ids, node.ID)
		}
	}
	n.servers[key] = ids
	return ids
}
