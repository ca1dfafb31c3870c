package scrub

import (
	"context"
	"testing"
	"testing/synctest"

	"loggia/api/v1"
	"loggia/fsm/command"
)

func TestRepairStartsWhenAnOperatorsScrubEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := sound(t)
		c := r.checker(1)
		r.Do(&command.ReplicaDamaged{Replica: r.Replica(1).Key, Store: r.Key.Store})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		started := false
		r.Must(c.Check(ctx, "b", v1.CheckRequest{}, func(v1.CheckEvent) error {
			if !started {
				started = true
				go func() { _ = c.Run(ctx) }()
				synctest.Wait() // the loop has found nothing to do
			}
			return nil
		}))
		synctest.Wait()
		if !started || r.Row().RepairQueued() {
			t.Error("the repair is still queued")
		}
	})
}
