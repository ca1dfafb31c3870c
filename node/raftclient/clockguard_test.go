package raftclient

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/steady"
)

const tenDays = 10 * 24 * time.Hour

// newGuardedRig is the sole voter of a cluster with the given version.
func newGuardedRig(t *testing.T, version uint32) *jumpRig {
	const id = "aaaaaaaa-0000-4000-8000-000000000001"
	r := &jumpRig{applied: &applied{t: t, m: machine.New()}}
	r.restart()
	r.person(&command.ClusterInit{Cluster: gallery.Cluster{ID: id, Tenant: id, Subscription: id, Version: version}})
	return r
}

func (r *jumpRig) systemTime() time.Time { return midnight.Add(r.clock.passed + r.clock.set) }

func (r *jumpRig) restart() *steady.Clock {
	clock := steady.New(r.systemTime, func() time.Duration { return r.clock.passed }, func() time.Time { return r.m.View().Meta().Time })
	r.Proposer = &Proposer{Self: "self", Log: r.applied, Clock: clock, State: stateAt(command.CurrentVersion),
		Guard: NewClockGuard(clock, r.m, slog.New(slog.DiscardHandler))}
	return clock
}

func (r *jumpRig) expectHeld(want bool, when string) {
	r.t.Helper()
	if held, err := r.ExpiryHeld(r.t.Context()); err != nil || held != want {
		r.t.Fatalf("%s: held %v, error %v", when, held, err)
	}
}

func TestOnlyAnUnconfirmedJumpHoldsExpiry(t *testing.T) {
	voters := func(r *jumpRig, now func() time.Time) {
		r.restart().Agree(t.Context(), []string{"b", "c"}, func(context.Context, string) (time.Time, error) { return now(), nil })
	}
	for name, tc := range map[string]struct {
		event func(*jumpRig)
		held  bool
	}{
		"restart with a fast clock":   {func(r *jumpRig) { r.clock.set = tenDays; r.restart() }, true},
		"clock set while running":     {func(r *jumpRig) { r.clock.set = tenDays }, true},
		"restart with a slow clock":   {func(r *jumpRig) { r.clock.set = -tenDays; r.restart() }, false},
		"power loss for 23 hours":     {func(r *jumpRig) { r.clock.passed += 23 * time.Hour; r.restart() }, false},
		"idle for days":               {func(r *jumpRig) { r.clock.passed += tenDays }, false},
		"long outage of three voters": {func(r *jumpRig) { r.clock.passed += tenDays; voters(r, r.systemTime) }, false},
		"one fast voter of three":     {func(r *jumpRig) { r.clock.set = tenDays; voters(r, func() time.Time { return midnight }) }, false},
	} {
		r := newGuardedRig(t, command.CurrentVersion)
		tc.event(r)
		r.report(0)
		if held := r.m.View().ExpiryHold() != nil; held != tc.held {
			t.Errorf("%s: held %v", name, held)
		}
		r.restart()
		if tc.held {
			r.expectHeld(true, name+", then a restart")
		}
	}
}

func TestResumeConfirmsOrCorrectsClusterTime(t *testing.T) {
	for name, tc := range map[string]struct{ restart, fixed bool }{
		"wrong start": {true, true}, "long outage": {true, false}, "wrong step": {false, true}, "right step": {false, false},
	} {
		r := newGuardedRig(t, command.CurrentVersion)
		if r.clock.set = tenDays; tc.restart {
			r.restart()
		}
		r.expectHeld(true, name)
		follower := steady.New(r.systemTime, func() time.Duration { return r.clock.passed }, func() time.Time { return r.m.View().Meta().Time })
		follower.Now()
		if tc.fixed {
			r.clock.set = 0
		}
		r.person(&command.ExpiryResume{Time: r.systemTime()})
		r.clock.passed += time.Minute
		r.report(0)
		r.expectHeld(false, name+", resumed")
		if got := r.m.View().Meta().Time; !got.Equal(r.systemTime()) {
			t.Errorf("%s: cluster time %v, system time %v", name, got, r.systemTime())
		}
		if got := follower.Now(); tc.restart && !got.Equal(r.systemTime()) {
			t.Errorf("%s: a follower has %v, system time %v", name, got, r.systemTime())
		}
	}
}

func TestResumeIsRefusedOnALeaderWithADisputedClock(t *testing.T) {
	r := newGuardedRig(t, command.CurrentVersion)
	r.clock.set = tenDays
	r.restart().Correct(midnight)
	_, err := r.Proposer.Propose(t.Context(), command.Header{}, &command.ExpiryResume{Time: r.systemTime()})
	if !errors.Is(err, gallery.ErrNotAllowed) {
		t.Fatalf("got %v", err)
	}
}

func TestJumpDuringAnUpgradeIsStoredAfterIt(t *testing.T) {
	r := newGuardedRig(t, 10)
	r.clock.set = tenDays
	r.restart()
	r.report(0)
	r.expectHeld(true, "at version 10")
	r.person(&command.ClusterSetVersion{Version: command.CurrentVersion})
	r.report(0)
	r.restart()
	r.expectHeld(true, "after the upgrade and a restart")
}
