package schedule

import (
	"slices"

	"loggia/gallery"
)

// Workforce says among which nodes to divide work that has no lease. A wrong answer only delays or duplicates work.
// member.Roster implements it.
type Workforce interface {
	TakesWork(gallery.NodeID) bool
}

// Roster says which nodes are not known to be dead, and which ones this node reaches. member.Roster implements it.
type Roster interface {
	Alive(gallery.NodeID) bool
	Reaches(gallery.NodeID) bool
}

// ReachedFirst returns the nodes in the order in which to ask them, so that a silent link delays no request that another
// node can serve.
func ReachedFirst(r Roster, nodes []gallery.NodeID) []gallery.NodeID {
	var reached, others []gallery.NodeID
	for _, id := range nodes {
		if r.Reaches(id) {
			reached = append(reached, id)
		} else {
			others = append(others, id)
		}
	}
	return slices.Concat(reached, others)
}
