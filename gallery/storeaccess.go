package gallery

import (
	"cmp"
	"slices"
)

// StoreCause says why a store's reads or writes fail.
type StoreCause string

// The causes. Slow reads still work.
const (
	CauseSlow    StoreCause = "slow"
	CauseSilent  StoreCause = "silent"
	CauseDenied  StoreCause = "denied"
	CauseFailing StoreCause = "failing"
	CauseNoSpace StoreCause = "noSpace"
)

// AccessFault is a lasting failure of one node's reads or writes. The zero value is no fault.
type AccessFault struct {
	Cause  StoreCause `cbor:"1,keyasint"`
	Reason string     `cbor:"2,keyasint,omitempty"`
	// The store's other nodes repeat the failed request: a read of Object, or a write of Size bytes.
	Object string `cbor:"3,keyasint,omitempty"`
	Size   int    `cbor:"4,keyasint,omitempty"`
}

// StoreAccess is one node's verdict on a store. Only that node changes it.
type StoreAccess struct {
	Node   NodeID      `cbor:"1,keyasint"`
	Reads  AccessFault `cbor:"2,keyasint,omitzero"`
	Writes AccessFault `cbor:"3,keyasint,omitzero"`
}

// CanRead reports whether the node's reads work, however slowly.
func (a StoreAccess) CanRead() bool { return a.Reads.Cause == "" || a.Reads.Cause == CauseSlow }

// State returns the state of a store that only this node serves, and the fault behind it.
func (a StoreAccess) State() (StoreState, AccessFault) {
	switch {
	case a.Reads.Cause == CauseDenied:
		return StoreForbidden, a.Reads
	case !a.CanRead():
		return StoreUnavailable, a.Reads
	case a.Writes.Cause != "":
		return StoreFull, a.Writes
	}
	return StoreOK, AccessFault{}
}

// Validate checks the shape of a verdict.
func (a StoreAccess) Validate() error {
	var f faults
	f.access(a)
	return f.err()
}

func (f *faults) access(a StoreAccess) {
	f.id("access.node", string(a.Node))
	for _, fault := range []AccessFault{a.Reads, a.Writes} {
		known := slices.Contains([]StoreCause{CauseSlow, CauseSilent, CauseDenied, CauseFailing, CauseNoSpace}, fault.Cause)
		f.unless(known || fault == AccessFault{}, "access.cause", "slow, silent, denied, failing or noSpace")
		f.unless(len(fault.Reason) <= MaxLastError, "access.reason", "must be at most %d bytes", MaxLastError)
		f.text("access.object", fault.Object, MaxText)
		f.unless(fault.Size >= 0, "access.size", "not negative")
	}
}

// AccessOf returns a node's last verdict on the store.
func (s *Store) AccessOf(node NodeID) StoreAccess {
	if i := slices.IndexFunc(s.Access, func(a StoreAccess) bool { return a.Node == node }); i >= 0 {
		return s.Access[i]
	}
	return StoreAccess{Node: node}
}

// SetAccess replaces one node's verdict. It leaves the old slice unchanged, since other copies of the row share it.
func (s *Store) SetAccess(a StoreAccess) {
	all := slices.DeleteFunc(slices.Clone(s.Access), func(old StoreAccess) bool { return old.Node == a.Node })
	if a != (StoreAccess{Node: a.Node}) {
		all = append(all, a)
	}
	s.Access = slices.SortedFunc(slices.Values(all), func(a, b StoreAccess) int { return cmp.Compare(a.Node, b.Node) })
}

// Judge derives the store's state from the verdicts of the nodes that serve it, and returns the fault behind it. The
// best verdict decides, since each node has its own mount or link. Only a lack of space outranks a node that has found
// no fault, because the space is the same for all.
func (s *Store) Judge() (StoreState, AccessFault) {
	if len(s.Nodes) == 0 {
		return StoreUnavailable, AccessFault{}
	}
	rank := func(node NodeID) int {
		state, fault := s.AccessOf(node).State()
		if fault.Cause == CauseNoSpace && state == StoreFull {
			return -1
		}
		return slices.Index([]StoreState{StoreOK, StoreFull, StoreForbidden, StoreUnavailable}, state)
	}
	return s.AccessOf(slices.MinFunc(s.Nodes, func(a, b NodeID) int { return rank(a) - rank(b) })).State()
}

// Cause returns why the store is not ok. It is empty if no verdict tells, as for a store that no node serves.
func (s *Store) Cause() StoreCause {
	if state, fault := s.Judge(); state == s.State {
		return fault.Cause
	}
	return ""
}

// StoreLabel returns the word that people see for a state. A store is called full only if it lacks space.
func StoreLabel(state StoreState, cause StoreCause) string {
	if state == StoreFull && cause != "" && cause != CauseNoSpace {
		return "read-only"
	}
	return string(state)
}

// Describe is Condition for messages; see StoreLabel.
func (s *Store) Describe() (label, reason string) {
	state, reason := s.Condition()
	return StoreLabel(state, s.Cause()), reason
}
