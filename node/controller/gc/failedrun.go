package gc

import (
	"context"
	"errors"
	"strings"
	"sync"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/node/raftclient"
	"loggia/transfer/collect"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// runWrites records what one run writes to its store.
type runWrites struct {
	blobstore.Store
	job    context.Context
	scheme repository.Keys

	mu        sync.Mutex
	keys      []string // relative; a write that has failed may have arrived, too
	wrotePack bool
	refused   bool // a write has failed since the first pack

	proposed bool // a proposal that names the objects may have been committed
}

func (w *runWrites) Unwrap() blobstore.Store { return w.Store }

// Put is canceled only with the job. An upload that a failing run cancels could arrive after the run has cleaned up.
func (w *runWrites) Put(ctx context.Context, key string, data []byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(w.job, cancel)()
	object, err := w.scheme.Parse(key)
	if err != nil {
		return err
	}
	err = w.Store.Put(ctx, key, data)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.keys = append(w.keys, strings.TrimPrefix(key, w.scheme.Prefix()))
	if kind := pack.Kind(object.Kind); kind == pack.Data || kind == pack.Nodes {
		w.wrotePack = true
	}
	w.refused = w.refused || w.wrotePack && err != nil
	return err
}

// attempt performs a run, up to committing its deletion list. If that fails, it deletes what it has written.
func (j *job) attempt(ctx context.Context, report *gallery.Collection, m mode) (collect.Report, bool, error) {
	j.writes = &runWrites{Store: j.repo.Store, job: ctx, scheme: j.repo.Keys}
	counted, condemned, err := j.condemn(ctx, report, m)
	if err == nil || ctx.Err() != nil || !j.writes.wrotePack {
		return counted, condemned, err
	}

	if !j.writes.proposed && !errors.Is(err, collect.ErrForeign) {
		if err := j.discard(ctx); err != nil {
			j.log.Warn("leaving the packs of a failed run to the next garbage collection", "error", err)
		}
	}
	return counted, condemned, err
}

// discard deletes the objects of a failed run. They need no grace period, because only the holder of the lease can index
// them. Like any sweep, it first reads the other copies, whose loss may be why the run has failed.
func (j *job) discard(ctx context.Context) (err error) {
	if _, _, err := j.o.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return err
	}
	if row := j.o.State.View().Repository(j.key); row.Claim == nil || row.Claim.Epoch != j.epoch || row.Condemned != nil {
		return gallery.ErrStaleClaim
	}
	r, end, err := j.newRun(ctx, collect.Options{Repository: j.repo})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, end()) }()
	n, err := j.deleteReplaced(ctx, r, collect.SweepOptions{Keys: j.writes.keys})
	j.log.Info("deleted the objects of a failed run", "objects", n)
	return err
}
