package status

import (
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/raftclient"
)

// OwnStores is what this node has seen of its own stores. *stores.RepositoryCache implements it.
type OwnStores interface {
	// Has reports whether a store is open.
	Has(gallery.StoreID) bool
	// Down fails if requests to an open store show that it cannot be read.
	Down(gallery.StoreID) error
}

// ObservedState provides the cluster state for display. While there is no leader, no node can record that a store has
// failed or recovered, so the views then show the stores as this node observes them. Such a view never decides a write,
// because a write needs a leader.
type ObservedState struct {
	Self   gallery.NodeID
	State  raftclient.State
	Raft   interface{ Leader() (gallery.NodeID, bool) }
	Nodes  interface{ Missing(gallery.NodeID) bool }
	Stores OwnStores
}

// View implements raftclient.State.
func (o *ObservedState) View() *state.View { return o.correct(o.State.View()) }

// Watched implements raftclient.State. The watch does not fire when only an observation changes.
func (o *ObservedState) Watched() (*state.View, *state.Watch) {
	v, watch := o.State.Watched()
	return o.correct(v), watch
}

func (o *ObservedState) correct(v *state.View) *state.View {
	if _, known := o.Raft.Leader(); known {
		return v
	}
	var changed []*gallery.Store
	for _, recorded := range v.Stores("") {
		fault, known := o.observe(v, recorded)
		if !known || recorded.Readable() == (fault == "") {
			continue
		}
		row := *recorded
		row.Unserved = fault
		if fault == "" {
			row.State = gallery.StoreOK
			row.Reason = ""
		}
		changed = append(changed, &row)
	}
	return v.WithStores(changed)
}

// observe returns why a store cannot be read, or "" if it can. known is false if this node cannot tell, because it
// cannot read the store itself and another reachable node may be serving it.
func (o *ObservedState) observe(v *state.View, s *gallery.Store) (fault string, known bool) {
	open := o.Stores.Has(s.ID)
	if open && o.Stores.Down(s.ID) == nil {
		return "", true
	}
	servesNow := func(n *gallery.Node) bool {
		untracked := len(s.Nodes) == 0 // older cluster versions do not record which nodes serve a store
		return n.ID != o.Self && (untracked || slices.Contains(s.Nodes, n.ID)) && !o.Nodes.Missing(n.ID)
	}
	switch {
	case slices.ContainsFunc(v.Nodes(s.Region), servesNow):
		return "", false
	case open:
		return "its node cannot read it", true
	case slices.Contains(s.Nodes, o.Self):
		return "its node has not opened it", true
	}
	return "its node is unreachable", true
}
