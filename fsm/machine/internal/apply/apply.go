// Package apply holds what the rules of all subjects share: the entry, errors, events, operations and the resource
// group of a new resource.
package apply

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// Entry is the Raft entry being applied. It has only what every command needs.
//
// The rules of each subject are plain functions, and their first parameter shows what they depend on: a *state.View
// to read rows, a *state.Tx to write rows or read the entry's time and index, and an *Entry only to use the caller's
// identity, the operation or the event.
type Entry struct {
	*state.Tx
	command.Header
	Started     *gallery.Operation // the operation that the header requests, or nil
	Event       *gallery.Event     // the activity event of a user command, or nil
	LateRefusal error              // an exceeded quota below cluster version 10; see run in package machine
}

// Knows reports whether the cluster version is at least version. New apply behavior must be gated on it, so that a
// node that replays old entries reaches the same state as the nodes that applied them at the time.
func Knows(view *state.View, version uint32) bool {
	c := view.Cluster()
	return c != nil && c.Version >= version
}

func (e *Entry) Knows(version uint32) bool { return Knows(e.View, version) }

// ExpiryHeld reports whether apply must not delete anything by age or policy.
func ExpiryHeld(view *state.View) bool {
	return Knows(view, feature.ExpiryHold) && view.ExpiryHold() != nil
}

// CheckNodeInRegion checks that a node exists and belongs to a region.
func CheckNodeInRegion(view *state.View, id gallery.NodeID, region gallery.RegionName) error {
	n := view.Node(id)
	if n == nil {
		return NotFound("node", id)
	}
	if n.Region != region {
		return Invalid(string(id), "node", "the node is in region %q, not %q", n.Region, region)
	}
	return nil
}

// Rewrite stores a copy of each row for which change returns true.
func Rewrite[T state.Row](tx *state.Tx, rows []*T, change func(*T) bool) {
	for _, old := range rows {
		if row := *old; change(&row) {
			state.Put(tx, &row)
		}
	}
}

// Handler applies the commands of one kind.
type Handler interface {
	Kind() command.Kind
	Apply(*Entry, command.Command) (any, error)
}

// None is the result of kinds that have no value.
type None = struct{}

// Handle makes a Handler for the kind of f's body. A nil result means no value.
func Handle[B, R any, P body[B]](f func(*Entry, P) (*R, error)) Handler { return handler[B, R, P](f) }

type body[B any] interface {
	*B
	command.Command
}

type handler[B, R any, P body[B]] func(*Entry, P) (*R, error)

func (handler[B, R, P]) Kind() command.Kind { return P(new(B)).Kind() }

func (h handler[B, R, P]) Apply(e *Entry, c command.Command) (any, error) {
	r, err := h(e, c.(P))
	if r == nil || err != nil {
		return nil, err
	}
	return r, nil
}
