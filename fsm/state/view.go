package state

import (
	"context"
	"maps"
	"sync"

	"github.com/hashicorp/go-memdb"

	"loggia/gallery"
	"loggia/internal/digest"
)

// View reads the state as it was at one index. It is safe for concurrent use. The rows that it returns are shared, so
// copy one before changing it. Getters return nil for a missing row, and lists are in key order.
type View struct {
	txn       *memdb.Txn
	abandoned <-chan struct{}
	watch     *Watch

	derivations *derivations
	deriving    *derived // within Derive, collects the tables that are read

	storeOverrides *map[gallery.StoreID]*gallery.Store // see WithStores
}

// Watch records what a view has read, so that the caller can wait until any of it changes.
type Watch struct {
	mu        sync.Mutex
	set       memdb.WatchSet
	abandoned <-chan struct{}
}

// maxWatched limits the channels of one Watch. Once a Watch has that many, each further read watches the whole table
// instead of the rows that it returned.
const maxWatched = 256

// Watched returns a view of the same state, and a Watch that records everything read through that view.
func (v *View) Watched() (*View, *Watch) {
	w := &Watch{set: memdb.NewWatchSet(), abandoned: v.abandoned}
	w.set.Add(v.abandoned)
	watched := *v
	watched.watch = w
	return &watched, w
}

// Wait blocks until something that the view has read changes or the state is replaced, and then returns nil. It returns
// the context's error if ctx ends first. It may also return nil without a change.
func (w *Watch) Wait(ctx context.Context) error {
	w.mu.Lock()
	set := maps.Clone(w.set)
	w.mu.Unlock()
	return set.WatchCtx(ctx)
}

// Changed returns a channel that is closed when the next entry is applied. Use Replaced to also detect a restored
// snapshot.
func (v *View) Changed() <-chan struct{} {
	ch, _, err := v.txn.FirstWatch(metaTable, "id", []byte{0})
	if err != nil {
		panic(err) // the index is a constant
	}
	return ch
}

// Replaced returns a channel that is closed when a restored snapshot has replaced this state.
func (v *View) Replaced() <-chan struct{} { return v.abandoned }

// Meta returns the state's position, time and hash sum. A Watch does not record this read; use Changed instead.
func (v *View) Meta() *Meta {
	v.noteTable(metaTable)
	row, err := v.txn.First(metaTable, "id", []byte{0})
	if err != nil {
		panic(err) // the index is a constant
	}
	return row.(*Meta)
}

// Index returns the index of the last entry that the view holds.
func (v *View) Index() uint64 { return v.Meta().Index }

// Hash returns the state's hash (M3): equal on every node that applied the same entries.
func (v *View) Hash() digest.Digest { return v.Meta().digest() }

// find returns the row with a key, or nil.
func find[T Row](v *View, t *table[T], key []byte) *T { return findBy(v, t, "id", key) }

func findBy[T Row](v *View, t *table[T], index string, key []byte) *T {
	ch, row, err := v.txn.FirstWatch(t.name, index, key)
	if err != nil {
		panic(err) // tables and indexes are constants
	}
	v.watchChannel(t.name, ch)
	r, _ := row.(*T)
	return r
}

// list returns the rows whose key in an index begins with prefix. An empty prefix matches all rows.
func list[T Row](v *View, t *table[T], index string, prefix []byte) []*T {
	var out []*T
	for r := range v.iterate(t.name, index, prefix, false) {
		out = append(out, r.(*T))
	}
	return out
}

// iterate yields rows in index order, or in reverse. The state must not be written while it runs.
func (v *View) iterate(table, index string, prefix []byte, reverse bool) func(func(any) bool) {
	return func(yield func(any) bool) {
		get := v.txn.Get
		if reverse {
			get = v.txn.GetReverse
		}
		it, err := get(table, index+"_prefix", prefix)
		if err != nil {
			panic(err) // tables and indexes are constants
		}
		v.watchChannel(table, it.WatchCh())
		for r := it.Next(); r != nil; r = it.Next() {
			if !yield(r) {
				return
			}
		}
	}
}

// watchChannel adds a channel to the view's Watch, or the whole table's channel once the Watch has reached maxWatched.
func (v *View) watchChannel(table string, ch <-chan struct{}) {
	v.noteTable(table)
	if v.watch == nil {
		return
	}
	v.watch.mu.Lock()
	defer v.watch.mu.Unlock()
	if len(v.watch.set) >= maxWatched {
		ch = v.revision(table)
	}
	v.watch.set.Add(ch)
}

func (v *View) noteTable(table string) {
	if v.deriving != nil && v.deriving.tables[table] == nil {
		v.deriving.tables[table] = v.revision(table)
	}
}

// revision returns the watch channel of a whole table. A write to the table closes the channel, and later views get a
// new one.
func (v *View) revision(table string) <-chan struct{} {
	it, err := v.txn.Get(table, "id")
	if err != nil {
		panic(err) // tables are constants
	}
	return it.WatchCh()
}
