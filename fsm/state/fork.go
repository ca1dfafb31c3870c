package state

import (
	"maps"
	"slices"
)

// touchedKeys holds, by table, the keys of the rows that were written.
type touchedKeys map[string]map[string]bool

func (t touchedKeys) add(table string, key []byte) {
	if t[table] == nil {
		t[table] = map[string]bool{}
	}
	t[table][string(key)] = true
}

// Fork returns a private copy of the state, in constant time. Writes to the copy neither reach the original nor wake its
// watchers. The copy is for one goroutine.
func (s *State) Fork() *State {
	// Without derivations, because a copy does not close the channels that invalidate them.
	fork := &State{db: s.db.Snapshot(), abandoned: make(chan struct{}), touched: touchedKeys{}}
	fork.origin = fork.View()
	return fork
}

// Diff compares a fork with the state from which it was made.
type Diff struct {
	Before, After *View
	touched       touchedKeys
}

// Diff returns the changes of a state that Fork has returned.
func (s *State) Diff() Diff { return Diff{Before: s.origin, After: s.View(), touched: s.touched} }

// Change is a row that was written. Old is nil for a new row, and New for a deleted one.
type Change[T Row] struct{ Old, New *T }

// Row returns the new row, or else the deleted one.
func (c Change[T]) Row() *T {
	if c.New != nil {
		return c.New
	}
	return c.Old
}

// Changes returns the written rows of one table, in key order.
func Changes[T Row](d Diff) (changes []Change[T]) {
	t := tableOf[T]()
	for _, key := range slices.Sorted(maps.Keys(d.touched[t.name])) {
		if c := (Change[T]{find(d.Before, t, []byte(key)), find(d.After, t, []byte(key))}); c.Old != c.New {
			changes = append(changes, c)
		}
	}
	return changes
}
