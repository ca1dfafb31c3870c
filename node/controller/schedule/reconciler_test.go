package schedule

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
)

func TestReconcilerWakesOnChangePokeAndTimeout(t *testing.T) {
	// A step takes 100 ms, so the throttle delays the change at 1 s until 2 s. It does not delay the poke at 2.5 s.
	for throttle, want := range map[bool][]int64{false: {0, 1000, 2500, 12600}, true: {0, 2000, 2500, 12600}} {
		synctest.Test(t, func(t *testing.T) {
			s, trigger, began := state.New(), NewTrigger(), time.Now()
			time.AfterFunc(time.Second, func() {
				tx := s.Begin(1, 1, time.Time{})
				state.Put(tx, &gallery.Region{Name: "a"})
				if err := tx.Commit(); err != nil {
					t.Error(err)
				}
			})
			time.AfterFunc(2500*time.Millisecond, trigger.Poke)
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			defer cancel()
			var steps []int64
			err := Reconciler{Trigger: trigger, Throttle: throttle,
				State: nodetest.State(s.View),
				Step: func(_ context.Context, v *state.View) time.Duration {
					v.Regions()
					steps = append(steps, time.Since(began).Milliseconds())
					time.Sleep(100 * time.Millisecond)
					return 10 * time.Second
				}}.Run(ctx)
			if err != nil || !slices.Equal(steps, want) {
				t.Errorf("throttle %v: steps at %v ms, want %v; error %v", throttle, steps, want, err)
			}
		})
	}
}

func TestHintsWaitForTheThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trigger, hints, began := NewTrigger(), NewTrigger(), time.Now()
		// A step takes 100 ms. The second hint shares the step of a poke, and the third comes after the throttle.
		time.AfterFunc(time.Second, hints.Poke)
		time.AfterFunc(2200*time.Millisecond, hints.Poke)
		time.AfterFunc(2500*time.Millisecond, trigger.Poke)
		time.AfterFunc(7*time.Second, hints.Poke)
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		var steps []int64
		err := Reconciler{Trigger: trigger, Hints: hints, Throttle: true,
			State: nodetest.State(state.New().View),
			Step: func(context.Context, *state.View) time.Duration {
				steps = append(steps, time.Since(began).Milliseconds())
				time.Sleep(100 * time.Millisecond)
				return 10 * time.Second
			}}.Run(ctx)
		if want := []int64{0, 2000, 2500, 7000}; err != nil || !slices.Equal(steps, want) {
			t.Errorf("steps at %v ms, want %v; error %v", steps, want, err)
		}
	})
}
