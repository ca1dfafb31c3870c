package cataloger

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/controller/schedule"
	"loggia/node/data/catalog"
	"loggia/node/raftclient"
)

const (
	// The state is scanned at most once per minPause, and for at most 1/scanShare of the time, up to maxPause.
	minPause  = time.Second
	maxPause  = 20 * time.Second
	scanShare = 100
	// standbyDelay is how long a node waits before it updates a catalog, unless it is the store's first node (see
	// isFirst). The first node has usually done the work by then.
	standbyDelay = 15 * time.Second
	// An idle node reads one entry per auditInterval, and lists the catalog once per listInterval.
	auditInterval = 20 * time.Second
	listInterval  = time.Hour
)

// worker maintains the catalog of one store. Only its atomic fields are used by other goroutines.
type worker struct {
	o       Options
	id      gallery.StoreID
	path    string // REGION/NAME
	trigger schedule.Trigger

	verifyAll atomic.Bool         // every entry is to be read
	lag       atomic.Pointer[lag] // nil unless the catalog is known to be behind

	synced   revision      // what the catalog was last seen to hold
	objects  []catalog.Key // the store's keys after the last pass; valid if listedAt is set
	listedAt time.Time
	failures int // in a row
	audited  int // counts the entries that audits have read

	nextStep, nextAudit time.Time
}

// revision identifies the content of a catalog.
type revision struct {
	generation uint64
	sum        catalog.Hash
}

type lag struct {
	since time.Time
	cause string
}

func (w *worker) step(ctx context.Context, v *state.View) time.Duration {
	if wait := time.Until(w.nextStep); wait > 0 {
		return wait
	}
	store, served := w.o.Stores.Store(w.id)
	if !served || !w.o.Reads.CaughtUp() {
		w.lag.Store(nil) // a store that is out of service is a problem of its own
		w.verifyAll.Store(true)
		return minPause
	}
	began := time.Now()
	want := derive(v, w.id)
	if want == nil {
		return auditInterval
	}
	pause := min(max(minPause, scanShare*time.Since(began)), maxPause)
	wait, err := w.reconcile(ctx, &pass{view: v, storeID: w.id, store: store, keys: w.o.Keys, want: want})
	if err != nil {
		wait = w.fail(ctx, err)
		pause = max(pause, wait)
	}
	w.nextStep = time.Now().Add(pause)
	return max(wait, pause)
}

// reconcile does what is due, and returns the time until more is.
func (w *worker) reconcile(ctx context.Context, p *pass) (time.Duration, error) {
	target := revision{p.view.Cluster().Generation, p.want.summary.sum}
	first := w.isFirst(p.view)
	if w.synced != target {
		behind := w.noteLag("its entries are still being written")
		if wait := standbyDelay - time.Since(behind.since); wait > 0 && !first {
			return wait, nil
		}
	}
	relist := w.verifyAll.Load() || first && time.Since(w.listedAt) > listInterval
	// An entry from before a recovery is not part of the revision, so the withdrawal of its version does not change that.
	listsWithdrawn := first && slices.ContainsFunc(w.objects, func(k catalog.Key) bool { return p.want.withdrawn[k.Subject] })
	outdated := w.synced != target || listsWithdrawn
	if relist || outdated || w.failures > 0 {
		if err := w.sync(ctx, p, target, relist); err != nil {
			return 0, err
		}
	}
	if err := w.audit(ctx, p.store, first); err != nil {
		return 0, err
	}
	w.failures = 0
	return time.Until(w.nextAudit), nil
}

// isFirst reports whether this node has the lowest id among the live nodes that serve the store.
func (w *worker) isFirst(v *state.View) bool {
	return !slices.ContainsFunc(v.Store(w.id).Nodes, func(id gallery.NodeID) bool {
		return id < w.o.Self && w.o.Nodes.Alive(id)
	})
}

// sync brings the catalog to the pass's state. It lists the whole catalog only if relist is set, after a failure, or if
// another node has written an outdated head.
func (w *worker) sync(ctx context.Context, p *pass, target revision, relist bool) error {
	cluster := p.want.head.Cluster
	if !relist && w.failures == 0 {
		heads, err := catalog.List(ctx, p.store, catalog.KindPrefix(cluster, catalog.KindHead))
		if err != nil {
			return err
		}
		ours := len(heads) == 1 && slices.Contains(w.objects, heads[0])
		if !ours {
			w.forgetListing()
		}
		if !ours && len(heads) == 1 && (revision{heads[0].Generation, heads[0].Sum}) == target {
			w.noteSynced(target)
			return nil
		}
	}
	if relist || w.listedAt.IsZero() {
		listed, err := catalog.List(ctx, p.store, catalog.ClusterPrefix(cluster))
		if err != nil {
			return err
		}
		w.objects, w.listedAt = listed, time.Now()
	}
	objects, err := p.run(ctx, w.objects)
	if err != nil {
		w.synced = revision{}
		return err
	}
	w.objects = objects
	w.noteSynced(target)
	return nil
}

func (w *worker) forgetListing() { w.objects, w.listedAt = nil, time.Time{} }

func (w *worker) noteSynced(r revision) {
	w.synced = r
	w.lag.Store(nil)
}

// noteLag records that the catalog is behind, unless that is known.
func (w *worker) noteLag(cause string) *lag {
	w.lag.CompareAndSwap(nil, &lag{time.Now(), cause})
	return w.lag.Load()
}

// fail records an error and returns the backoff.
func (w *worker) fail(ctx context.Context, err error) time.Duration {
	w.forgetListing()
	w.failures++
	if errors.Is(err, errAhead) {
		// Usually another node has just applied a Raft entry that this node is about to apply, and the read barrier
		// waits for it. Without a leader this node cannot catch up, so the catalog is not reported as behind.
		if _, _, noLeader := w.o.Reads.Barrier(ctx, raftclient.Strong); noLeader != nil {
			w.lag.Store(nil)
		}
	}
	if behind := w.lag.Load(); behind != nil {
		w.lag.Store(&lag{behind.since, err.Error()})
	}
	w.o.Log.Debug("failed to update the store's catalog; retrying", "store", w.path, "error", err)
	return backoff.Policy{Base: minPause, Max: maxPause}.Ceiling(w.failures - 1)
}

// audit reads the next entry if that is due. If it is bad, or on request, audit reads all of them. It deletes the damaged
// ones, and leaves it to the next pass to write them again.
func (w *worker) audit(ctx context.Context, store blobstore.Store, first bool) error {
	if !time.Now().Before(w.nextAudit) {
		w.nextAudit = time.Now().Add(auditInterval)
		if first && len(w.objects) > 0 {
			w.audited++
			err := verify(ctx, store, w.objects[w.audited%len(w.objects)])
			if isBad(err) {
				w.verifyAll.Store(true)
			}
		}
	}
	if !w.verifyAll.Swap(false) {
		return nil
	}
	bad, err := purge(ctx, store, w.objects)
	if err != nil {
		w.verifyAll.Store(true)
	}
	if bad == 0 {
		return err
	}
	w.o.Log.Info("catalog entries are damaged or gone; writing the current ones again", "store", w.path, "entries", bad)
	w.synced = revision{}
	w.noteLag(errBadEntries.Error())
	return errors.Join(errBadEntries, err)
}

var errBadEntries = errors.New("entries are damaged or gone")

func isBad(err error) bool {
	return errors.Is(err, catalog.ErrDamaged) || errors.Is(err, blobstore.ErrDamaged) || errors.Is(err, blobstore.ErrNotFound)
}

// purge reads objects, deletes the damaged ones, and counts those with the missing ones.
func purge(ctx context.Context, store blobstore.Store, keys []catalog.Key) (int64, error) {
	var bad atomic.Int64
	err := each(ctx, keys, func(ctx context.Context, k catalog.Key) error {
		err := verify(ctx, store, k)
		if !isBad(err) {
			return err
		}
		bad.Add(1)
		return store.Delete(ctx, k.String())
	})
	return bad.Load(), err
}
