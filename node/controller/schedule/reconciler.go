// Package schedule holds what controllers share. Reconciler is their loop. Loop builds on it to run a periodic job on each
// repository of a region, with backoff, and Claims keeps a repository to one job at a time.
package schedule

import (
	"context"
	"sync"
	"time"

	"loggia/fsm/state"
	"loggia/internal/backoff"
	"loggia/node/raftclient"
)

// Reconciler is the loop that controllers share: read the state, act on it, wait for a reason to read it again.
type Reconciler struct {
	State raftclient.State
	// Step claims and starts the work that is due in v. It runs again when anything it read through v changes, after a Poke,
	// or after the duration it returns, which is how it backs off. A duration of 0 or less means at once.
	Step func(ctx context.Context, v *state.View) time.Duration
	// Trigger is optional.
	Trigger Trigger
	// Throttle limits a Step that scans many rows to 5% of a CPU while the state keeps changing. A Poke bypasses it.
	Throttle bool
	// Hints is optional. It works like Trigger, but waits for the throttle, so that it can share a step with other events.
	Hints Trigger
}

// Trigger wakes one loop, such as a Reconciler for events outside the cluster state.
type Trigger chan struct{}

func NewTrigger() Trigger { return make(Trigger, 1) }

// Poke requests another step. It never blocks, and a Poke during a step is not lost.
func (t Trigger) Poke() {
	select {
	case t <- struct{}{}:
	default:
	}
}

func (t Trigger) clear() {
	select {
	case <-t:
	default:
	}
}

// Run calls Step until ctx ends, and then returns nil.
func (r Reconciler) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		began := time.Now()
		r.Hints.clear()
		v, watch := r.State.Watched()
		timeout := r.Step(ctx, v)
		if timeout <= 0 {
			continue
		}
		var atLeast time.Duration
		if r.Throttle {
			atLeast = backoff.ScanDelay(began)
		}
		r.wait(ctx, watch, atLeast, timeout)
	}
	return nil
}

func (r Reconciler) wait(ctx context.Context, watch *state.Watch, atLeast, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, max(atLeast, timeout))
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if backoff.Sleep(ctx, atLeast) == nil {
			_ = watch.Wait(ctx) // a timeout also ends the wait
		}
	}()
	throttled := time.Now().Add(atLeast)
	select {
	case <-done:
	case <-r.Trigger:
	case <-r.Hints:
		select {
		case <-time.After(time.Until(throttled)):
		case <-done:
		case <-r.Trigger:
		}
	}
	cancel()
	<-done
}

// Workers keeps one goroutine for each item that the cluster state lists, so that a slow item delays no other.
type Workers[K comparable, T any] struct {
	State raftclient.State
	List  func(*state.View) []T
	Key   func(T) K
	// Work is called once for as long as the item's key is listed. Its context ends when the key no longer is.
	Work func(context.Context, T)
}

// Run works until ctx ends and all workers have returned.
func (w Workers[K, T]) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	active := map[K]context.CancelFunc{}
	return Reconciler{
		State: w.State,
		Step: func(ctx context.Context, v *state.View) time.Duration {
			listed := map[K]bool{}
			for _, item := range w.List(v) {
				key := w.Key(item)
				listed[key] = true
				if active[key] == nil {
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
		},
	}.Run(ctx)
}
