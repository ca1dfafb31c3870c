package schedule

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/nodetest"
)

// Poke wakes the loop for events outside the cluster state, such as a store opening.
func TestPokeEndsIdleWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{Clock: steady.System{}, Log: slog.New(slog.DiscardHandler)})
		_, watch := machine.New().Watched()
		began := time.Now()
		time.AfterFunc(time.Second, l.Poke)
		Reconciler{Trigger: l.wake}.wait(t.Context(), watch, 0, idle)
		if took := time.Since(began); took != time.Second {
			t.Errorf("waited %s despite a Poke", took)
		}
		Reconciler{Trigger: l.wake}.wait(t.Context(), watch, 0, idle)
		if took := time.Since(began); took != time.Second+idle {
			t.Errorf("without a Poke it waited until %s", took)
		}
	})
}

// A Poke during the throttle delay starts the next step immediately.
func TestPokeBypassesThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := state.New()
		tx := s.Begin(1, 1, time.Now())
		state.Put(tx, &gallery.Cluster{Version: 9})
		state.Put(tx, &gallery.Store{ID: "s", Region: "r"})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		var looks atomic.Int64
		l := New(Options{Region: "r", State: nodetest.State(s.View), Clock: steady.System{}, Stores: stores(func() bool {
			time.Sleep(10 * time.Millisecond) // a slow scan
			looks.Add(1)
			return false
		})})
		ctx, cancel := context.WithCancel(t.Context())
		var work sync.WaitGroup
		work.Go(func() { _ = l.Run(ctx) })
		time.Sleep(100 * time.Millisecond)
		l.Poke()
		time.Sleep(time.Second)
		if n := looks.Load(); n != 2 {
			t.Errorf("%d looks, want 2", n)
		}
		cancel()
		work.Wait()
	})
}

// stores gives the same result for every store.
type stores func() bool

func (f stores) Has(gallery.StoreID) bool { return f() }

func (stores) Substitute(gallery.StoreID) gallery.NodeID { return "" }
