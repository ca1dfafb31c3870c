// Package state keeps the replicated state as immutable rows in tables, with snapshots, watches and a running hash.
//
// Rows are pointers to the types of package gallery. A stored row is never modified: writers put a new one, and readers
// must copy a row before changing it.
package state

import (
	"fmt"
	"time"

	"github.com/hashicorp/go-memdb"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

// Meta holds the state's position, time and hash. It is updated atomically with the rows by every entry.
type Meta struct {
	Index    uint64    // of the last applied entry
	Term     uint64    // of that entry
	Time     time.Time // largest time of any command; only Tx.SetTime moves it back
	Sum      sum
	Requests int // number of stored request results

	omitText bool // Sum leaves out message text; derived from the cluster version
}

// State is one instance of the replicated state. It allows many concurrent readers and one writer.
type State struct {
	db          *memdb.MemDB
	abandoned   chan struct{}
	derivations *derivations

	// Only a fork has these two.
	origin  *View
	touched touchedKeys
}

// New returns an empty state.
func New() *State {
	db, err := memdb.NewMemDB(schema())
	if err != nil {
		panic(err) // the schema is a constant; every test builds it
	}
	s := &State{db: db, abandoned: make(chan struct{}), derivations: &derivations{results: map[any]derived{}}}
	txn := db.Txn(true)
	if err := txn.Insert(metaTable, &Meta{Time: time.Unix(0, 0).UTC()}); err != nil {
		panic(err) // as above
	}
	txn.Commit()
	return s
}

// Abandon wakes all watchers of this state, after another state has replaced it. Call it only once.
func (s *State) Abandon() { close(s.abandoned) }

// View returns an immutable view of the current state.
func (s *State) View() *View {
	return &View{txn: s.db.Txn(false), abandoned: s.abandoned, derivations: s.derivations}
}

// Begin starts the transaction for the entry at index. Only one can be open at a time; end it with Commit or Abort.
func (s *State) Begin(index, term uint64, at time.Time) *Tx {
	v := &View{txn: s.db.Txn(true), abandoned: s.abandoned}
	meta := *v.Meta()
	meta.Index, meta.Term = index, term
	if at.After(meta.Time) {
		meta.Time = at.UTC()
	}
	return &Tx{View: v, meta: meta, touched: s.touched}
}

// Tx is the write transaction of one entry. Its View sees its own writes.
type Tx struct {
	*View
	meta    Meta
	err     error
	touched touchedKeys // nil unless the state is a fork
}

// Index returns the index of the entry being applied.
func (tx *Tx) Index() uint64 { return tx.meta.Index }

// Now returns the state's time: the later of the entry's time and the previous state's.
func (tx *Tx) Now() time.Time { return tx.meta.Time }

// Abort discards all writes of the transaction.
func (tx *Tx) Abort() { tx.txn.Abort() }

// Commit makes the writes and the applied index visible in one step. An error means that a row could
// not be encoded or indexed: nothing was committed and the process must stop (M4).
func (tx *Tx) Commit() error {
	if tx.err == nil {
		tx.err = tx.txn.Insert(metaTable, &tx.meta)
	}
	if tx.err != nil {
		tx.txn.Abort()
		return fmt.Errorf("write entry %d: %w", tx.meta.Index, tx.err)
	}
	tx.txn.Commit()
	return nil
}

// Hash returns the state's hash, including the writes so far.
func (tx *Tx) Hash() digest.Digest { return tx.meta.digest() }

// Put adds a row, or replaces the one with the same key. The row must not be modified afterwards.
func Put[T Row](tx *Tx, row *T) {
	t := tableOf[T]()
	account(tx, t, find(tx.View, t, t.key(row)), row)
	tx.fail(tx.txn.Insert(t.name, row))
}

// Delete removes the row that has the same key as row, if there is one.
func Delete[T Row](tx *Tx, row *T) {
	t := tableOf[T]()
	old := find(tx.View, t, t.key(row))
	if old == nil {
		return
	}
	account(tx, t, old, nil)
	tx.fail(tx.txn.Delete(t.name, old))
}

// account updates the hash sum, the tallies and the request count when row replaces old. Either may be nil.
func account[T Row](tx *Tx, t *table[T], old, row *T) {
	if c, ok := any(row).(*gallery.Cluster); ok {
		tx.setOmitText(c != nil && c.Version >= feature.UnhashedText)
	}
	for _, x := range []struct {
		row   *T
		sum   func(*sum, digest.Digest)
		count int
	}{{old, (*sum).sub, -1}, {row, (*sum).add, 1}} {
		if x.row == nil {
			continue
		}
		if tx.touched != nil {
			tx.touched.add(t.name, t.key(x.row))
		}
		h, err := rowHash(t.name, x.row, tx.meta.omitText)
		tx.fail(err)
		x.sum(&tx.meta.Sum, h)
		tx.tallyRow(x.row, x.count)
		if t.name == requests.name {
			tx.meta.Requests += x.count
		}
	}
}

// fail keeps the first error for Commit.
func (tx *Tx) fail(err error) {
	if tx.err == nil {
		tx.err = err
	}
}
