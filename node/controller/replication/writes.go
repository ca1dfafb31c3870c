package replication

import (
	"context"
	"time"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/internal/waitmeter"
	"loggia/transfer/chunk"
	"loggia/transfer/pack"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
)

// shutdownFlushTimeout is how long a node that stops waits for its jobs to save their data.
const shutdownFlushTimeout = 2 * time.Second

// meteredTarget measures the time that a transfer waits for its store.
type meteredTarget struct {
	replicate.Target
	waits *waitmeter.Meter
}

// Node implements replicate.Target.
func (t meteredTarget) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	t.waits.Begin()
	defer t.waits.End()
	return t.Target.Node(ctx, id)
}

// Add implements replicate.Target.
func (t meteredTarget) Add(ctx context.Context, kind pack.Kind, lane uint64,
	stored []byte, id chunk.ID, plain uint32, refs []chunk.Ref) error {
	t.waits.Begin()
	defer t.waits.End()
	return t.Target.Add(ctx, kind, lane, stored, id, plain, refs)
}

// saveData makes the data of a job that ends with an error durable, so that the next lease can adopt it. It waits for as
// long as the store needs, unless j.discard is called.
func (j *job) saveData(w *repository.Writer, ended error) {
	if ended == nil || w.Err() != nil || blobstore.Unwritable(ended) {
		return
	}
	if err := w.Flush(j.writes); err != nil {
		j.l.o.Log.Info("replication discarded unsaved data", "replica", j.row.Key, "error", err)
	}
}

// unsaved returns the job's progress, and how many of the received bytes are not durable.
func (j *job) unsaved() (gallery.Progress, int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.writer == nil {
		return j.last, 0
	}
	return j.last, j.writer.Undurable()
}

// storeIdleTimes returns for how long jobs have been waiting for each store while it has completed no object for any of
// them. l.mu is held.
func (l *Loop) storeIdleTimes() map[gallery.StoreID]time.Duration {
	idle := map[gallery.StoreID]time.Duration{}
	written := map[gallery.StoreID]time.Time{}
	for _, j := range l.jobs {
		waiting, wrote := j.storeActivity()
		idle[j.row.Store] = max(idle[j.row.Store], waiting)
		if wrote.After(written[j.row.Store]) {
			written[j.row.Store] = wrote
		}
	}
	for store, at := range written {
		idle[store] = min(idle[store], time.Since(at))
	}
	return idle
}

// storeActivity returns how long the job has been waiting for its store, and the time of the first call that saw its
// latest object there.
func (j *job) storeActivity() (waiting time.Duration, wrote time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.tracked == nil {
		return 0, time.Time{}
	}
	if j.writer != nil && j.writer.Stats().Objects > j.objects {
		j.objects = j.writer.Stats().Objects
		j.wrote = time.Now()
	}
	return j.tracked.Store.Read().Current, j.wrote
}
