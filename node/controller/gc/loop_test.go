package gc

import (
	"log/slog"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/node/controller/schedule"
	"loggia/node/nodetest"
)

func TestDue(t *testing.T) {
	const period, grace = 6 * time.Hour, 2 * time.Hour
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := began
	l := New(Options{Self: "me", Period: period, Grace: grace, Clock: nodetest.Clock(func() time.Time { return now }), Log: slog.New(slog.DiscardHandler)})
	asked := func(r gallery.CollectionRequest) *gallery.CollectionRequest { r.Index = 9; return &r }
	for name, tc := range map[string]struct {
		row  gallery.Repository
		off  bool
		want time.Duration // latest due time after began; negative: never
	}{
		"never collected":                 {gallery.Repository{}, false, period},
		"collected":                       {gallery.Repository{Last: &gallery.Collection{State: gallery.CollectionDone, Ended: began.Add(time.Hour)}}, false, time.Hour + period},
		"stopped by the store":            {gallery.Repository{Last: &gallery.Collection{State: gallery.CollectionStopped, Reason: gallery.CollectionStore, Ended: began}}, false, period},
		"waits for an operator":           {gallery.Repository{Last: &gallery.Collection{State: gallery.CollectionStopped, Reason: gallery.CollectionUnaccounted}}, false, -1},
		"requested by an operator":        {gallery.Repository{Last: &gallery.Collection{State: gallery.CollectionStopped, Reason: gallery.CollectionUnaccounted}, Asked: asked(gallery.CollectionRequest{})}, false, 0},
		"request already handled":         {gallery.Repository{Last: &gallery.Collection{State: gallery.CollectionDone, Asked: 9, Ended: began}, Asked: asked(gallery.CollectionRequest{})}, false, period},
		"condemned":                       {gallery.Repository{Condemned: &gallery.Condemnation{Time: began}}, false, grace},
		"condemned, and asked":            {gallery.Repository{Condemned: &gallery.Condemnation{Time: began}, Asked: asked(gallery.CollectionRequest{})}, false, grace},
		"another node holds the lease":    {gallery.Repository{Claim: &gallery.Claim{Node: "other"}}, false, -1},
		"own lease from before a restart": {gallery.Repository{Claim: &gallery.Claim{Node: "me"}}, false, period},
		"off":                             {gallery.Repository{}, true, -1},
		"off, condemned":                  {gallery.Repository{Condemned: &gallery.Condemnation{Time: began}}, true, -1},
		"off, asked":                      {gallery.Repository{Asked: asked(gallery.CollectionRequest{})}, true, -1},
		"off, dry run requested":          {gallery.Repository{Asked: asked(gallery.CollectionRequest{DryRun: true})}, true, 0},
	} {
		at, ok := l.due(&tc.row, schedule.Beginning{Stored: began}, tc.off)
		late := at.Sub(began.Add(tc.want))
		if ok != (tc.want >= 0) || ok && (late > 0 || tc.want > 0 && late < -period/10) {
			t.Errorf("%s: due %v %v, want %v", name, at.Sub(began), ok, tc.want)
		}
	}
}

// Garbage is collected within one period, however many dry runs there are.
func TestDryRunsDoNotPostponeCollection(t *testing.T) {
	const period = 6 * time.Hour
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for now := first; now.Before(first.Add(4 * period)); now = now.Add(time.Hour) {
		l := New(Options{Self: "me", Period: period, Clock: nodetest.Clock(func() time.Time { return first }), Log: slog.New(slog.DiscardHandler)})
		row := gallery.Repository{Last: &gallery.Collection{State: gallery.CollectionDryRun, Ended: now}}
		if at, ok := l.due(&row, schedule.Beginning{Stored: first, Garbage: first}, false); !ok || at.After(first.Add(period)) {
			t.Errorf("counted after %v: due after %v, %t; want at most %v", now.Sub(first), at.Sub(first), ok, period)
		}
	}
}

// A repository's first run is due one period after its first data, or soon after its first garbage. Restarts do not delay
// it.
func TestDueFirst(t *testing.T) {
	const period, restart = 6 * time.Hour, time.Hour
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		begun schedule.Beginning
		want  time.Duration // latest due time after first
	}{
		"a first copy":  {schedule.Beginning{Stored: first}, period},
		"a delete":      {schedule.Beginning{Stored: first, Garbage: first.Add(time.Hour)}, time.Hour + period/firstRunDivisor},
		"nothing known": {schedule.Beginning{}, 2 * time.Minute},
	} {
		for now := first; ; now = now.Add(restart) { // the node restarts at this interval
			l := New(Options{Self: "me", Period: period, Clock: nodetest.Clock(func() time.Time { return now }), Log: slog.New(slog.DiscardHandler)})
			at, ok := l.due(&gallery.Repository{}, tc.begun, false)
			if ok && at.Before(now.Add(restart)) {
				if at.After(first.Add(tc.want)) {
					t.Errorf("%s: due after %v, want at most %v", name, at.Sub(first), tc.want)
				}
				break
			}
			if now.After(first.Add(4 * period)) {
				t.Errorf("%s: never due", name)
				break
			}
		}
	}
}
