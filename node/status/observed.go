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
	// Access returns this node's verdict on an open store.
	Access(gallery.StoreID) gallery.StoreAccess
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
		row := o.observe(v, recorded)
		if row.State != recorded.State || row.Readable() != recorded.Readable() || !slices.Equal(row.Access, recorded.Access) {
			changed = append(changed, row)
		}
	}
	return v.WithStores(changed)
}

// observe judges a store as apply would, if it had this node's verdict and knew which nodes are unreachable.
func (o *ObservedState) observe(v *state.View, recorded *gallery.Store) *gallery.Store {
	reachable := *recorded
	reachable.Nodes = nil
	for _, n := range v.Nodes(recorded.Region) {
		serves := len(recorded.Nodes) == 0 && recorded.Unserved == "" || slices.Contains(recorded.Nodes, n.ID)
		if n.ID != o.Self && serves && !o.Nodes.Missing(n.ID) {
			reachable.Nodes = append(reachable.Nodes, n.ID)
		}
	}
	row := *recorded
	switch {
	case o.Stores.Has(row.ID):
		reachable.Nodes = append(reachable.Nodes, o.Self)
		reachable.SetAccess(o.Stores.Access(row.ID))
		row.Unserved = ""
	case !row.Readable() || len(reachable.Nodes) > 0 && len(row.Access) == 0:
		return recorded
	case len(reachable.Nodes) == 0 && slices.Contains(row.Nodes, o.Self):
		row.Unserved = "its node has not opened it"
	case len(reachable.Nodes) == 0:
		row.Unserved = "its node is unreachable"
	}
	condition, fault := reachable.Judge()
	row.State, row.Reason = condition, fault.Reason
	row.Access = reachable.Access
	return &row
}
