package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func storeDrain(e *entry, c *command.StoreDrain) (*none, error) {
	old := e.Store(c.ID)
	if old == nil {
		return nil, notFound("store", c.ID)
	}
	row := *old
	row.Draining = !c.Cancel
	state.Put(e.Tx, &row)
	for _, r := range e.ReplicasOfStore(c.ID) {
		if c.Cancel || bestStore(e.View, r.Key, (*gallery.Store).AcceptsReplicas) != nil {
			continue
		}
		where := ""
		if gallery.ClassOfSlot(r.Key.Final().Slot) == gallery.StandardZRS {
			where = " in a zone that its zone-redundant replicas can move to"
		}
		return nil, fail(gallery.ErrNotAllowed, row.Path(),
			"the region has no other %s store in service%s; add one to a node's configuration first", row.Class, where)
	}
	placeRegion(e.Tx, row.Region)
	return nil, nil
}

func storesServed(e *entry, c *command.StoresServed) (*none, error) {
	n := e.Node(c.Node)
	if n == nil {
		return nil, notFound("node", c.Node)
	}
	setServed(e.Tx, n.Region, c)
	return nil, nil
}

// setServed records which of its region's stores a node serves.
func setServed(tx *state.Tx, region gallery.RegionName, c *command.StoresServed) {
	const unserved = "no node serves it"
	for _, s := range tx.Stores(region) {
		row := *s
		row.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(id gallery.NodeID) bool { return id == c.Node })
		if slices.Contains(c.Stores, s.ID) {
			row.Nodes = append(row.Nodes, c.Node)
		}
		row.Nodes = nodeSet(row.Nodes)
		switch fault := slices.IndexFunc(c.Faults, func(f command.StoreFault) bool { return f.ID == s.ID }); {
		case len(row.Nodes) > 0:
			row.Unserved = ""
		case fault >= 0:
			row.Unserved = gallery.ErrorText(unserved + ": " + c.Faults[fault].Reason)
		case row.Unserved == "":
			row.Unserved = unserved
		}
		state.Put(tx, &row)
	}
	placeRegion(tx, region)
}

// nodeSet returns the sorted union of the lists; nil if it is empty.
func nodeSet(lists ...[]gallery.NodeID) []gallery.NodeID {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}
