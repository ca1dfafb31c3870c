package schedule

import (
	"context"
	"time"

	"loggia/fsm/state"
	"loggia/internal/backoff"
)

// Reconciler is the loop that controllers share: read the state, act on it, wait for a reason to read it again.
type Reconciler struct {
	Watched func() (*state.View, *state.Watch)
	// Step claims and starts the work that is due in v. It runs again when anything it read through v changes, after a Poke,
	// or after the duration it returns, which is how it backs off. A duration of 0 or less means at once.
	Step func(ctx context.Context, v *state.View) time.Duration
	// Trigger is optional.
	Trigger Trigger
	// Throttle limits a Step that scans many rows to 5% of a CPU while the state keeps changing. A Poke bypasses it.
	Throttle bool
}

// Trigger wakes a Reconciler for events outside the cluster state.
type Trigger chan struct{}

// NewTrigger returns a trigger for one Reconciler.
func NewTrigger() Trigger { return make(Trigger, 1) }

// Poke requests another step. It never blocks, and a Poke during a step is not lost.
func (t Trigger) Poke() {
	select {
	case t <- struct{}{}:
	default:
	}
}

// Run calls Step until ctx ends, and then returns nil.
func (r Reconciler) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		began := time.Now()
		v, watch := r.Watched()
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
	select {
	case <-done:
	case <-r.Trigger:
		cancel()
		<-done
	}
}
