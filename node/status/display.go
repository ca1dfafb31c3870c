package status

import (
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
)

// DisplayState is the state for status, the list of problems, the lists of stores and the console. It adds one rule to
// ObservedState: a store whose nodes are all missing and unreachable is unavailable at once. The leader records that only
// later, so that a restart moves no replicas. This state never decides a write.
type DisplayState struct {
	Observed *ObservedState
	Nodes    interface {
		Missing(gallery.NodeID) bool
		Reaches(gallery.NodeID) bool
	}
}

// View implements raftclient.State.
func (d DisplayState) View() *state.View { return d.correct(d.Observed.State.View()) }

// Watched implements raftclient.State. It leaves the rule out, because a client that waits for a version ends its wait
// when a region fails, and must outlast a node's restart.
func (d DisplayState) Watched() (*state.View, *state.Watch) { return d.Observed.Watched() }

func (d DisplayState) correct(v *state.View) *state.View {
	if _, known := d.Observed.Raft.Leader(); !known {
		return d.Observed.correct(v)
	}
	mayRun := func(id gallery.NodeID) bool { return !d.Nodes.Missing(id) || d.Nodes.Reaches(id) }
	var changed []*gallery.Store
	for _, recorded := range v.Stores("") {
		if len(recorded.Nodes) > 0 && !slices.ContainsFunc(recorded.Nodes, mayRun) {
			row := *recorded
			row.Nodes = nil
			row.Unserved = "no node serves it: its nodes do not respond"
			row.State, _ = row.Judge()
			changed = append(changed, &row)
		}
	}
	if len(changed) == 0 {
		return v
	}
	return v.WithStores(changed)
}
