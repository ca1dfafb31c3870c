package gc

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/node/raftclient"
	"loggia/transfer/collect"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// How long a node does not defragment after a run that wrote packs has failed.
const (
	// fullStorePause follows a refused write, whatever the error. The store may have a limit that it does not report, so
	// each attempt would fill it again.
	fullStorePause = 7 * 24 * time.Hour
	failedRunPause = 24 * time.Hour
)

// setback describes the recent runs in a store that have failed after they began to write packs.
type setback struct {
	until    time.Time
	obstacle gallery.DefragmentObstacle
	refusals int // how many of them have failed at a write
}

// setback returns the zero value once the pause is over.
func (j *job) setback() setback {
	if s := j.setbacks[j.key.Store]; j.o.Clock.Now().Before(s.until) {
		return s
	}
	return setback{}
}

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

// attempt performs a run, up to committing its deletion list. If that fails, it backs off and deletes what it has written.
func (j *job) attempt(ctx context.Context, report *gallery.Collection, m mode) (collect.Report, bool, error) {
	j.writes = &runWrites{Store: j.repo.Store, job: ctx, scheme: j.repo.Keys}
	counted, condemned, err := j.condemn(ctx, report, m)
	if err == nil || ctx.Err() != nil || !j.writes.wrotePack {
		return counted, condemned, err
	}

	j.backOff(j.writes.refused || errors.Is(err, blobstore.ErrFull))
	if !j.writes.proposed && !errors.Is(err, collect.ErrForeign) {
		if err := j.discard(ctx); err != nil {
			j.log.Warn("leaving the packs of a failed run to the next garbage collection", "error", err)
		}
	}
	return counted, condemned, err
}

func (j *job) backOff(refused bool) {
	s := j.setback()
	if refused {
		s = setback{j.o.Clock.Now().Add(fullStorePause), gallery.DefragmentNoSpace, s.refusals + 1}
	} else if s.refusals == 0 {
		s = setback{until: j.o.Clock.Now().Add(failedRunPause), obstacle: gallery.DefragmentPostponed}
	}
	j.setbacks[j.key.Store] = s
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
