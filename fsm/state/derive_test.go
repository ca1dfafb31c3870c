package state

import (
	"context"
	"slices"
	"testing"
	"time"

	"loggia/gallery"
)

func TestDeriveComputesAgainOnlyAfterAChangeOfItsTables(t *testing.T) {
	s, runs := New(), 0
	expect := func(what string, v *View, want, wantRuns int) {
		t.Helper()
		got := Derive(v, "outer", func(v *View) int {
			return Derive(v, "inner", func(v *View) int { runs++; return len(slices.Collect(v.Hosts(""))) })
		})
		if got != want || runs != wantRuns {
			t.Errorf("%s: got %d after %d runs, want %d after %d", what, got, runs, want, wantRuns)
		}
	}
	write := func(change func(*Tx)) {
		tx := s.Begin(s.View().Index()+1, 1, time.Now())
		change(tx)
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
	}
	host := &gallery.Host{Ref: gallery.HostRef{Subscription: "s", Name: "h"}, ID: "h"}
	expect("first", s.View(), 0, 1)
	write(func(tx *Tx) { Put(tx, &gallery.Region{Name: "a"}) })
	watched, watch := s.View().Watched()
	expect("another table", watched, 0, 1)
	write(func(tx *Tx) { Put(tx, host); expect("in a transaction", tx.View, 1, 2) })
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if watch.Wait(ctx) != nil {
		t.Error("a reused result was not watched")
	}
	older := s.View()
	expect("added", older, 1, 3)
	write(func(tx *Tx) { Delete(tx, host) })
	expect("deleted", s.View(), 0, 4)
	expect("an older view", older, 1, 5)
	for key := range 2 * maxDerived {
		Derive(s.View(), key, (*View).Index)
	}
	if n := len(s.derivations.results); n != maxDerived {
		t.Errorf("%d results are kept", n)
	}
}
