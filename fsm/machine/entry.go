package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// entry is the Raft entry being applied. It has only what every command needs.
//
// The rules of each subject are plain functions, and their first parameter shows what they depend on: a *state.View
// to read rows, a *state.Tx to write rows or read the entry's time and index, and an *entry only to use the caller's
// identity, the operation or the event.
type entry struct {
	*state.Tx
	command.Header
	started     *gallery.Operation // the operation that the header requests, or nil
	event       *gallery.Event     // the activity event of a user command, or nil
	lateRefusal error              // an exceeded quota below cluster version 10; see run
}

// knows reports whether the cluster version is at least version. New apply behavior must be gated on it, so that a
// node that replays old entries reaches the same state as the nodes that applied them at the time.
func knows(view *state.View, version uint32) bool {
	c := view.Cluster()
	return c != nil && c.Version >= version
}

func (e *entry) knows(version uint32) bool { return knows(e.View, version) }
