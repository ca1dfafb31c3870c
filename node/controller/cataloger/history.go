package cataloger

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/catalog"
	"loggia/node/history"
	"loggia/node/raftclient"
)

// History ties catalogs to the cluster's history. *history.Guard implements it.
type History interface {
	Stamp(*state.View) string
	CheckCatalog(ctx context.Context, name string, s blobstore.Store, listed []catalog.Key) error
	Fork(v *state.View, k catalog.Key, head catalog.Entry) (shared uint64, forked bool)
}

// checkHistory returns an error unless the heads among some keys were written from this node's history.
func (r reading) checkHistory(ctx context.Context, listed []catalog.Key) error {
	if r.history == nil {
		return nil
	}
	return r.history.CheckCatalog(ctx, r.view.Store(r.storeID).Name, r.store, listed)
}

// awaitHistory is checkHistory for a caller that does not retry soon. Another node of the region may have written the head
// from an entry that this one is about to apply.
func (c *Controller) awaitHistory(ctx context.Context, r reading) error {
	if err := r.checkHistory(ctx, r.listed); !errors.Is(err, history.ErrBehind) {
		return err
	}
	if _, _, err := c.o.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return err
	}
	return r.checkHistory(ctx, r.listed)
}

// watchHead checks the history of a head that has replaced the one that the worker knows. An idle node that was resumed
// from saved memory learns of the later changes in no other way.
func (w *worker) watchHead(ctx context.Context, r reading) error {
	if w.head == (catalog.Key{}) {
		return nil
	}
	if _, err := r.store.Stat(ctx, w.head.String()); !errors.Is(err, blobstore.ErrNotFound) {
		return nil
	}
	_, err := w.listHeads(ctx, r)
	return err
}

// dropIllegitimate deletes the entries of a later generation in a store that release 0.10.0 has taken back from it. They
// would stop the catalog and garbage collection for good. cause is why the catalog could not be updated.
func (w *worker) dropIllegitimate(ctx context.Context, r reading, cause error) {
	cluster := r.view.Cluster()
	if !cluster.SecretsReplaced() || !errors.Is(cause, history.ErrBehind) && !errors.Is(cause, history.ErrForeign) {
		return
	}
	listed, err := catalog.List(ctx, r.store, catalog.ClusterPrefix(cluster.ID))
	later := slices.DeleteFunc(listed, func(k catalog.Key) bool { return k.Generation <= cluster.Generation })
	// A legitimate successor owns the store before it writes an entry, so the owner must be read after the listing.
	if err != nil || len(later) == 0 || (&pass{reading: r}).checkOwner(ctx) != nil {
		return
	}
	err = each(ctx, later, func(ctx context.Context, k catalog.Key) error { return r.store.Delete(ctx, k.String()) })
	w.o.Log.Warn("deleting catalog entries that a copy of the cluster has written", "store", w.path, "entries", len(later), "error", err)
	w.synced = revision{}
}

// listHeads returns the store's heads, if they are from this node's history.
func (w *worker) listHeads(ctx context.Context, r reading) ([]catalog.Key, error) {
	heads, err := catalog.List(ctx, r.store, catalog.KindPrefix(r.want.head.Cluster, catalog.KindHead))
	if err == nil {
		err = r.checkHistory(ctx, heads)
	}
	if err == nil {
		w.noteHead(heads)
	}
	return heads, err
}

func (w *worker) noteHead(keys []catalog.Key) {
	w.head = catalog.Key{}
	for _, k := range keys {
		if k.Kind == catalog.KindHead && k.Compare(w.head.Position) > 0 {
			w.head = k
		}
	}
}

// restamp gives the old head the stamp of this pass, which has changed entries but could not write a head of its own. Those
// entries would otherwise be unprotected for as long as the fault lasts, such as an unavailable key.
func (p *pass) restamp(ctx context.Context) error {
	unchanged := len(p.written)+len(p.deleted) == 0
	if unchanged || p.history == nil || p.head == nil || p.headKey.Generation != p.view.Cluster().Generation {
		return nil
	}
	entry, err := read(ctx, p.store, p.headKey, nil)
	if err != nil {
		return err
	}
	entry.History = p.history.Stamp(p.view)
	object, err := catalog.Encode(p.headKey, entry, nil)
	if err != nil {
		return err
	}
	return p.store.Put(ctx, p.headKey.String(), object)
}

// noteFork records where the history of the earlier generation's head has left that of the recovered state. It also lowers
// the times up to which the state includes each generation, because a reverted node's own entries are later than the lost ones.
func (e *evidence) noteFork(out *catalog.Recovery, r reading) {
	forks := map[uint64]uint64{}
	maps.Copy(forks, out.Forks)
	if r.history != nil {
		if shared, forked := r.history.Fork(r.view, e.headKey, *e.head); forked {
			forks[e.headKey.Generation] = shared
		}
	}
	maps.DeleteFunc(forks, func(generation, _ uint64) bool {
		return !slices.ContainsFunc(r.listed, func(k catalog.Key) bool { return k.Generation == generation })
	})
	out.Forks = forks

	cluster := withForks(r.view.Cluster(), out)
	for _, ancestor := range cluster.Lineage {
		until, known := history.TimeUpTo(cluster, ancestor.Index)
		_, forked := forks[ancestor.Generation]
		affected := ancestor.Generation == e.headKey.Generation && (known || forked)
		if affected && until.Before(out.Included[ancestor.Generation]) {
			out.Included[ancestor.Generation] = until.UTC()
		}
	}
}

// withForks returns the cluster row with a lineage that includes each generation only up to its fork.
func withForks(cluster *gallery.Cluster, r *catalog.Recovery) *gallery.Cluster {
	if len(r.Forks) == 0 {
		return cluster
	}
	row := *cluster
	row.Lineage = slices.Clone(row.Lineage)
	for i, ancestor := range row.Lineage {
		if shared, forked := r.Forks[ancestor.Generation]; forked {
			row.Lineage[i].Index = min(ancestor.Index, shared)
		}
	}
	return &row
}

// sinceFork reports whether something happened on a reverted node, after the writer of a lost head had stopped.
func sinceFork(r *catalog.Recovery, w catalog.Writer, at time.Time) bool {
	_, forked := r.Forks[w.Generation]
	return forked && at.After(w.Time)
}

// hasTimeOf reports whether Recovery.Included has a time for the generation of an entry.
func (j *judge) hasTimeOf(rec record) bool {
	_, recorded := j.recovery.Included[rec.key.Generation]
	return recorded
}
