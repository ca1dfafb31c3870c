package replication

import (
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func TestBarsOfImportsAndEmptyDisks(t *testing.T) {
	waiting := []v1.RegionStatus{{Region: "west", State: "Unknown"}}
	for want, s := range map[string]v1.VersionStatus{
		"west 25% 1.0 MiB of 4.0 MiB 1.0 KiB/s 3s left import: downloading": {Regions: waiting, Imports: []v1.ImportStatus{
			{LUN: gallery.LUNOS, Region: "west", Step: v1.ImportDownloading, Done: 1 << 20, Total: 4 << 20, Rate: 1024, ETA: 3}}},
		`west disk 2 0% 0 B of 0 B import: retrying after: \x1b[2J`: {Regions: waiting, Imports: []v1.ImportStatus{
			{LUN: 2, Region: "west", Step: v1.ImportRetrying, LastError: "\x1b[2J"}}},
		"west 100% 0 B of 0 B Completed": {Regions: []v1.RegionStatus{
			{Region: "west", State: "Completed", Replicas: []v1.Replica{{State: "Completed"}}}}},
	} {
		bars := Bars(s, 0)
		if len(bars) != 1 || strings.Join(strings.Fields(bars[0].Text()), " ") != want {
			t.Errorf("got %+v, want %q", bars, want)
		}
	}
}

func TestSteps(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
	for want, p := range map[string]v1.Replica{
		"waiting for a slot":              {Step: "waiting for a slot"},
		"retry at 03:04:05":               {Step: "retry", StepAt: at},
		"paused since 03:04:05 by ops":    {Step: "paused", StepAt: at, Paused: &v1.Pause{Since: at, By: "ops"}},
		"copying (30 s ago)":              {Step: "copying", Age: 30},
		"paused since 03:04:05 (7 s ago)": {Step: "paused", Age: 7, Paused: &v1.Pause{Since: at}},
	} {
		if got := StepText(p); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// The bar of a paused or waiting replica shows that step instead of its last source.
func TestBarShowsTheStep(t *testing.T) {
	for want, p := range map[string]v1.Replica{
		"limited to 12.5 MB/s by a->b, from a":  {State: "Replicating", Step: "copying", Source: "a", ETANote: "limited to 12.5 MB/s by a->b"},
		"waiting for a slot, behind 1 transfer": {State: "Unknown", Step: "waiting for a slot", ETANote: "behind 1 transfer"},
		"paused":                                {State: "Unknown", Step: "paused", Reason: "Unreachable", LastError: "x", Paused: &v1.Pause{}},
		"Unreachable: no answer":                {State: "Failed", Step: "retry", Reason: "Unreachable", LastError: "no answer"},
	} {
		got := RegionBar(v1.RegionStatus{Region: "b", State: p.State, Replicas: []v1.Replica{p}}).Note
		if p.Paused != nil {
			got = got[:len("paused")]
		}
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestBarOfACopyingRegionIgnoresQueuedReplicas(t *testing.T) {
	r := v1.RegionStatus{State: "Replicating", Replicas: []v1.Replica{
		{State: "Replicating", Step: "copying", Source: "a", Rate: 1000, ETANote: "at the rate of the last 10 s"},
		{State: "Unknown", Step: "waiting for source"},
	}}
	if got := RegionBar(r).Note; got != "from a" {
		t.Errorf("got %q, want %q", got, "from a")
	}
}
