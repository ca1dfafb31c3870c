package state

import (
	"slices"

	"loggia/gallery"
)

// WitnessRegion reports whether a region exists only to vote: all its nodes are witnesses, and it has no store.
func (v *View) WitnessRegion(name gallery.RegionName) bool {
	nodes := v.Nodes(name)
	ordinary := func(n *gallery.Node) bool { return !n.IsWitness() }
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, ordinary) && len(v.Stores(name)) == 0
}
