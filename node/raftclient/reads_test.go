package raftclient

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
)

// group is a Raft group as a follower sees it. Its leader can be responsive, silent or absent.
type group struct {
	leader gallery.NodeID
	silent bool
	index  uint64
	waited uint64 // the index that was waited for
}

func (g *group) IsLeader() bool                 { return g.leader == "me" }
func (g *group) Leader() (gallery.NodeID, bool) { return g.leader, g.leader != "" }
func (g *group) WaitLeader(ctx context.Context) (gallery.NodeID, error) {
	if g.leader != "" {
		return g.leader, nil
	}
	<-ctx.Done()
	return "", ctx.Err()
}
func (g *group) While(ctx context.Context, _ gallery.NodeID) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}
func (g *group) ReadIndex(ctx context.Context) (uint64, error) { return g.index, nil }
func (g *group) WaitApplied(_ context.Context, i uint64) error {
	g.waited = i
	return nil
}

// forwarder reaches the group's leader.
type forwarder struct{ *group }

func (d forwarder) ReadIndex(ctx context.Context, _ gallery.NodeID) (uint64, error) {
	if d.silent {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	return d.index, nil
}

func TestReadsReportTheirStaleness(t *testing.T) {
	for _, tc := range []struct {
		name, consistency string
		g                 group
		stale             bool
		err               error
		within            time.Duration
	}{
		{"a follower with a leader", "", group{leader: "other", index: 7}, false, nil, 0},
		{"the leader", "strong", group{leader: "me", index: 7}, false, nil, 0},
		{"without a leader it answers after half a second", "default", group{}, true, nil, minReadWait},
		{"a silent leader is waited for as long", "", group{leader: "other", silent: true}, true, nil, minReadWait},
		{"strong never degrades", "strong", group{}, false, gallery.ErrNoLeader, strongReadTimeout},
		{"stale never waits", "stale", group{}, true, nil, 0},
		{"nonsense", "sometimes", group{leader: "me"}, false, gallery.ErrInvalid, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := tc.g
			r := NewReads("me", &g, forwarder{&g}, time.Time{})
			time.Sleep(time.Minute) // lets the state age
			began := time.Now()
			age, stale, err := r.Barrier(t.Context(), tc.consistency)
			if took := time.Since(began); took > tc.within {
				t.Errorf("%s: took %v, want at most %v", tc.name, took, tc.within)
			}
			if stale != tc.stale || !errors.Is(err, tc.err) || (err == nil) != (tc.err == nil) {
				t.Errorf("%s: stale %v, error %v", tc.name, stale, err)
			}
			if stale && age < time.Minute {
				t.Errorf("%s: age %v, want at least a minute", tc.name, age)
			}
			if err == nil && !stale && g.waited != 7 {
				t.Errorf("%s: waited for index %d, want the leader's 7", tc.name, g.waited)
			}
		})
	}
}

// If a node starts without a leader, its state is as old as its last entry.
func TestRestartKeepsTheAgeOfTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := group{}
		r := NewReads("me", &g, forwarder{&g}, time.Now().Add(-time.Hour))
		if age, stale, err := r.Barrier(t.Context(), "stale"); age != time.Hour || !stale || err != nil {
			t.Errorf("age %v, stale %v, error %v, want an hour", age, stale, err)
		}
		g.leader = "other"
		if _, stale, err := r.Barrier(t.Context(), ""); stale || err != nil || r.Age() != 0 {
			t.Errorf("with a leader: age %v, stale %v, error %v", r.Age(), stale, err)
		}
	})
}

func TestCatchUpTimesOutWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := group{}
		r := NewReads("me", &g, forwarder{&g}, time.Time{})
		if r.CaughtUp() {
			t.Fatal("caught up before the start")
		}
		began := time.Now()
		if err := r.CatchUp(t.Context(), true); err != nil || !r.CaughtUp() {
			t.Fatalf("caught up: %v, %v", r.CaughtUp(), err)
		}
		if took := time.Since(began); took != leaderTimeout {
			t.Errorf("took %v, want %v", took, leaderTimeout)
		}
	})
}

func TestStateThatWasNotResumedNeedsALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := group{}
		r := NewReads("me", &g, forwarder{&g}, time.Time{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := r.CatchUp(ctx, false); err == nil || r.CaughtUp() {
			t.Errorf("without a leader: caught up %v, error %v", r.CaughtUp(), err)
		}
		g.leader = "other"
		if err := r.CatchUp(t.Context(), false); err != nil || !r.CaughtUp() {
			t.Errorf("with a leader: caught up %v, error %v", r.CaughtUp(), err)
		}
	})
}

func TestOnlyTheFirstReadOfAnOutageWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := group{}
		r := NewReads("me", &g, forwarder{&g}, time.Time{})
		for i, step := range []struct {
			leader gallery.NodeID
			wait   time.Duration
		}{{"", minReadWait}, {"", 0}, {"", 0}, {"other", 0}, {"", minReadWait}, {"", 0}} {
			g.leader = step.leader
			began := time.Now()
			_, stale, err := r.Barrier(t.Context(), "")
			if took := time.Since(began); took != step.wait || stale != (g.leader == "") || err != nil {
				t.Errorf("read %d took %v, want %v; stale %v, error %v", i, took, step.wait, stale, err)
			}
		}
	})
}
