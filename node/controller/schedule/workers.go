package schedule

import (
	"context"
	"sync"
	"time"

	"loggia/fsm/state"
)

// Workers keeps one goroutine for each item that the cluster state lists, so that a slow item delays no other.
type Workers[K comparable, T any] struct {
	Watched func() (*state.View, *state.Watch)
	List    func(*state.View) []T
	Key     func(T) K
	// Work is called once for as long as the item's key is listed. Its context ends when the key no longer is.
	Work func(context.Context, T)
}

// Run works until ctx ends and all workers have returned.
func (w Workers[K, T]) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	active := map[K]context.CancelFunc{}
	return Reconciler{Watched: w.Watched, Step: func(ctx context.Context, v *state.View) time.Duration {
		listed := map[K]bool{}
		for _, item := range w.List(v) {
			key := w.Key(item)
			if listed[key] = true; active[key] == nil {
				job, cancel := context.WithCancel(ctx)
				active[key] = cancel
				workers.Go(func() { w.Work(job, item) })
			}
		}
		for key, cancel := range active {
			if !listed[key] {
				cancel()
				delete(active, key)
			}
		}
		return idle
	}}.Run(ctx)
}
