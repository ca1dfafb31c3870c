package schedule

import (
	"slices"

	"loggia/gallery"
)

// Roster also knows which nodes this one has a working link to. member.Roster implements it.
type Roster interface {
	Liveness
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
