package schedule

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
)

func TestWorkersFollowTheListedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, events := state.New(), make(chan string, 16)
		ctx, stop := context.WithCancel(t.Context())
		go func() {
			events <- fmt.Sprint("returned ", Workers[gallery.RegionName, *gallery.Region]{
				State: nodetest.State(s.View),
				List:  (*state.View).Regions,
				Key:   func(r *gallery.Region) gallery.RegionName { return r.Name },
				Work: func(ctx context.Context, r *gallery.Region) {
					events <- "start " + string(r.Name)
					if r.Name != "quick" {
						<-ctx.Done()
						events <- "cancel " + string(r.Name)
						time.Sleep(time.Minute)
					}
				}}.Run(ctx))
		}()
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			var got []string
			for len(events) > 0 {
				got = append(got, <-events)
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		change := func(write func(*state.Tx, *gallery.Region), name gallery.RegionName, want ...string) {
			t.Helper()
			tx := s.Begin(s.View().Index()+1, 1, time.Time{})
			write(tx, &gallery.Region{Name: name})
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			expect(want...)
		}
		change(state.Put, "quick", "start quick")
		change(state.Put, "a", "start a") // a worker that has returned is not restarted
		change(state.Put, "a")
		change(state.Delete, "a", "cancel a")
		change(state.Put, "a", "start a")
		stop()
		expect("cancel a") // Run waits for its workers
		time.Sleep(time.Minute)
		expect("returned <nil>")
	})
}
