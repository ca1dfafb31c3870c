package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/data/catalog"
)

// maxHeads limits the heads that are read in one store. A catalog has more than one only after an interrupted pass.
const maxHeads = 16

var (
	// ErrBehind means that the node has not yet applied the state from which a catalog was written.
	ErrBehind = errors.New("it was written from a newer cluster state than this node has")
	// ErrForeign means that a catalog is not from the node's history, and is no proof of a newer one either.
	ErrForeign = errors.New("it was written from another history than this cluster's")
)

// Stamp returns the value of catalog.Entry.History for a head that is written from a state.
func (g *Guard) Stamp(v *state.View) string {
	return sign(g.o.Secret, purposeHead, stampOf(g.o.Self, v, stampedMarks))
}

// stampOfHead returns what a head says about its writer, and whether it is signed.
func (g *Guard) stampOfHead(k catalog.Key, head catalog.Entry) (s stamp, signed bool) {
	if s, ok := verify[stamp](g.o.Secret, purposeHead, head.History); ok {
		return s, true
	}
	return stamp{Generation: k.Generation, Index: k.Index, Time: head.Time, Partial: true}, false
}

// CheckCatalog returns nil if the node may change a store's catalog, and delete the data that it describes. listed must
// include all heads. Besides the store's errors, it returns ErrBehind, ErrForeign, or the reason why the node has stopped.
func (g *Guard) CheckCatalog(ctx context.Context, name string, store blobstore.Store, listed []catalog.Key) error {
	err := g.checkHeads(ctx, name, store, listed)
	for attempt := 0; errors.Is(err, blobstore.ErrNotFound) && attempt < 3; attempt++ { // a head was replaced since the listing
		if listed, err = g.listHeads(ctx, store); err == nil {
			err = g.checkHeads(ctx, name, store, listed)
		}
	}
	return err
}

func (g *Guard) listHeads(ctx context.Context, store blobstore.Store) ([]catalog.Key, error) {
	return catalog.List(ctx, store, catalog.KindPrefix(g.o.State.View().Cluster().ID, catalog.KindHead))
}

func (g *Guard) checkHeads(ctx context.Context, name string, store blobstore.Store, listed []catalog.Key) error {
	var heads []catalog.Key
	generation := g.generation()
	for _, k := range listed {
		if k.Kind == catalog.KindHead && k.Generation >= generation {
			heads = append(heads, k)
		}
	}
	slices.SortFunc(heads, func(a, b catalog.Key) int { return b.Compare(a.Position) })

	found := map[source]*evidence{}
	for _, k := range heads[:min(len(heads), maxHeads)] {
		e, err := g.readHead(ctx, name, store, k)
		if err != nil {
			return err
		}
		found[e.source] = e
	}
	if err := g.judgeHeads(name, found); err != nil {
		return err
	}
	return g.Held()
}

// judgeHeads makes the given heads a store's only evidence, and returns the error for their verdicts.
func (g *Guard) judgeHeads(name string, heads map[source]*evidence) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	// A proof stays in force until the node has caught up with it, because the caller's listing may be the older one.
	maps.DeleteFunc(g.evidence, func(s source, e *evidence) bool {
		inForce := e.proof && e.verdict == behind && !hasLaterProof(heads, e)
		return s.kind == fromStore && s.name == name && heads[s] == nil && !inForce
	})
	for _, e := range heads {
		switch g.judgeLocked(e, false) {
		case behind:
			return ErrBehind
		case foreign:
			err = fmt.Errorf("%w; its head is %s", ErrForeign, e.object)
		}
	}
	return err
}

func hasLaterProof(heads map[source]*evidence, than *evidence) bool {
	for _, e := range heads {
		if e.proof && e.Index > than.Index {
			return true
		}
	}
	return false
}

// readHead returns the evidence of a head. It reads each head once, so that a verdict outlasts the node's memory of the
// head's index.
func (g *Guard) readHead(ctx context.Context, name string, store blobstore.Store, k catalog.Key) (*evidence, error) {
	from := source{fromStore, name, k.String()}
	g.mu.Lock()
	e := g.evidence[from]
	g.mu.Unlock()
	if e != nil {
		return e, nil
	}

	object, err := catalog.Fetch(ctx, store, k)
	if err != nil && !errors.Is(err, blobstore.ErrDamaged) {
		return nil, err
	}
	head, _ := catalog.Decode(k, object, nil) // an unreadable head still has its position in its key
	e = &evidence{source: from, reporter: "the catalog of store " + name}
	if self := g.o.State.View().Node(g.o.Self); self != nil {
		e.reporter = fmt.Sprintf("the catalog of store %s/%s", self.Region, name)
	}
	e.stamp, e.proof = g.stampOfHead(k, head)
	g.add(e)
	return e, nil
}

// AdmitStore reads the head of a store that is about to enter service, and waits while that puts the node on hold. It
// fails if the node has stopped. A store whose catalog cannot be read is admitted. store is nil if it could not be opened.
func (g *Guard) AdmitStore(ctx context.Context, name string, store blobstore.Store) error {
	if store != nil {
		if heads, err := g.listHeads(ctx, store); err == nil {
			_ = g.CheckCatalog(ctx, name, store, heads) // the guard keeps the verdicts, and the cataloger reports other errors
		}
	}

	for attempt := 0; ; attempt++ {
		g.mu.Lock()
		delete(g.unread, name)
		held := slices.ContainsFunc(g.openLocked(), func(e *evidence) bool { return e.kind == fromStore && e.name == name && e.proof })
		stopped := g.stopped
		g.mu.Unlock()
		if !held || stopped != nil {
			return stopped
		}
		if err := backoff.Sleep(ctx, backoff.Policy{Base: pollInterval, Max: time.Second / 4}.Ceiling(attempt)); err != nil {
			return err
		}
	}
}

// NewerSegment judges a store with an index segment from beyond the end of the cluster's log. It returns why the store
// must stay out of service, or nil if a copy of the node is known to have written there. Anyone who can write to the store
// can create such an object, so it stops only a node that is the whole cluster.
func (g *Guard) NewerSegment(name string, finding error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, e := range g.evidence {
		if e.kind == fromStore && e.name == name && e.proof && e.verdict == foreign {
			return nil
		}
	}
	err := fmt.Errorf("%w: the data directory was rolled back, for example from a VM snapshot. Put the newest data directory "+
		"back, or accept the loss of the later writes with `loggia operator recover`", finding)
	if len(g.o.State.View().Nodes("")) == 1 {
		g.stopLocked(err, &Lapse{Shared: g.resumed}, nil)
	}
	return err
}

// Fork compares a recovered state with a head from an earlier generation. If the head's writer had another history than
// that generation has in the state, Fork returns an index up to which they agree.
func (g *Guard) Fork(v *state.View, k catalog.Key, head catalog.Entry) (shared uint64, forked bool) {
	own := standpoint{stamp: stampOf(g.o.Self, v, gallery.MaxHistoryMarks)}
	for _, ancestor := range v.Cluster().Lineage {
		if ancestor.Generation == k.Generation {
			own.Index = ancestor.Index
		}
	}
	other, signed := g.stampOfHead(k, head)
	if signed && own.marksDiffer(other) {
		return own.shared(other), true
	}
	// A term that began after the head was written cannot have written the head's entry.
	end := min(own.Index, other.Index)
	i := slices.IndexFunc(own.Marks, func(m gallery.HistoryMark) bool { return m.Index < end && m.Began.After(other.Time) })
	if signed || i < 0 {
		return 0, false
	}
	return own.Marks[i].Index, true
}
