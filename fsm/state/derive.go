package state

import (
	"maps"
	"sync"
)

// maxDerived limits the results that a State keeps, since requests choose some of the keys.
const maxDerived = 256

// derivations holds the results of Derive.
type derivations struct {
	mu      sync.Mutex
	results map[any]derived
}

// derived is a result with the revisions of the tables that were read for it.
type derived struct {
	value  any
	tables map[string]<-chan struct{}
}

func (d derived) validIn(v *View) bool {
	for table, revision := range d.tables {
		if v.revision(table) != revision {
			return false
		}
	}
	return true
}

// Derive returns compute(v). It reuses the last result for a comparable key while the tables that compute has read are
// unchanged. So compute must depend only on the key and on its argument, which is for one goroutine. The result is
// shared, like a row.
func Derive[T any](v *View, key any, compute func(*View) T) T {
	all := v.derivations
	if all == nil { // a transaction changes its tables in place
		return compute(v)
	}
	all.mu.Lock()
	d, found := all.results[key]
	all.mu.Unlock()
	if !found || !d.validIn(v) {
		d.tables = map[string]<-chan struct{}{}
		d.value = compute(&View{txn: v.txn, abandoned: v.abandoned, derivations: all, deriving: &d})
		all.mu.Lock()
		maps.DeleteFunc(all.results, func(_ any, old derived) bool { return len(all.results) >= maxDerived || !old.validIn(v) })
		all.results[key] = d
		all.mu.Unlock()
	}
	for table, revision := range d.tables {
		v.watchChannel(table, revision)
	}
	return d.value.(T)
}
