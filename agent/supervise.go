package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// assignWorkers gives a worker to each name that is followed or retired. The workers of unchanged names keep running.
func (a *agent) assignWorkers() {
	images, patterns := a.expand()
	for i, p := range patterns {
		if p.err != nil && a.patterns != nil && errorText(p.err) != errorText(a.patterns[i].err) {
			a.Log.Warn("not up to date", "follow", p.Follow(), "error", p.err)
		}
	}

	var kept []*worker
	for _, w := range a.workers {
		if followed := slices.ContainsFunc(images, func(i Image) bool { return i.Key() == w.key }); followed != w.retired {
			kept = append(kept, w)
		} else if w.stop != nil {
			w.stop()
		}
	}

	a.update(func() {
		a.workers = kept
		a.patterns = patterns
		for _, image := range images {
			if a.worker(image.Key()) == nil {
				e := cmp.Or(a.journal.Entries[image.Key()], &entry{Driver: image.DriverName})
				a.journal.Entries[image.Key()] = e
				e.Definition = image.Definition
				e.Retired = false
				w := newWorker(a, image)
				a.setStagingDir(w.key, w.stagingDir())
				a.workers = append(a.workers, w)
			}
		}
		a.addRetiredWorkers()
		slices.SortStableFunc(a.workers, func(x, y *worker) int { return trueFirst(!x.retired, !y.retired) })
	})
}

// supervise runs the workers until ctx ends.
func (a *agent) supervise(ctx context.Context) {
	var working sync.WaitGroup
	defer working.Wait()
	for tick := time.Tick(windowInterval); ctx.Err() == nil; {
		for _, w := range a.workers {
			if w.stop == nil {
				ctx, cancel := context.WithCancel(ctx)
				done := make(chan struct{})
				w.stop = func() { cancel(); <-done }
				working.Go(func() { _ = w.run(ctx); close(done) }) // it retries all errors
			}
		}
		select {
		case <-a.matchesNoted:
			a.assignWorkers()
		case <-tick:
			a.wakeForWindows()
		case <-ctx.Done():
		}
	}
}

// runOnce makes one attempt at each name. After connectErr, the names of the patterns may be outdated.
func (a *agent) runOnce(ctx context.Context, connectErr error) []error {
	var working sync.WaitGroup
	errs := make([]error, len(a.workers))
	for i, w := range a.workers {
		working.Go(func() { errs[i] = w.run(ctx) })
	}
	working.Wait()
	for _, p := range a.patterns {
		if err := cmp.Or(connectErr, p.err); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", p.Follow(), err))
		}
	}
	return errs
}

// noteRetry ends all backoffs if an operator has asked for that. A restore can lower the number.
func (a *agent) noteRetry(number uint64) {
	if number == a.retry || a.Once && a.started { // the next run makes the attempt
		return
	}
	a.Log.Info("retrying on request")
	a.update(func() {
		a.retry = number
		for _, w := range a.workers {
			// Without its error, a name whose current version has failed would look ready.
			r := w.report()
			w.delaysRetry = r.Error != "" && r.Current != "" && r.Target == r.Current
			if !w.delaysRetry {
				w.entry.Error = ""
			}
			w.retryNow.Store(true)
			w.wakeUp()
		}
	})
}
