package statuscmd

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
)

func TestSteps(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
	for want, p := range map[string]v1.Replica{
		"waiting for a slot":              {Step: "waiting for a slot"},
		"retry at 03:04:05":               {Step: "retry", StepAt: at},
		"paused since 03:04:05 by ops":    {Step: "paused", StepAt: at, Paused: &v1.Pause{Since: at, By: "ops"}},
		"copying (30 s ago)":              {Step: "copying", Age: 30},
		"paused since 03:04:05 (7 s ago)": {Step: "paused", Age: 7, Paused: &v1.Pause{Since: at}},
	} {
		if got := stepText(p); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestSources(t *testing.T) {
	for want, p := range map[string]v1.Replica{
		"a":                                  {Source: "a"},
		"b":                                  {Source: "a", Sources: []v1.ReplicaSource{{Name: "b", Rate: 5000}}},
		"b 4.9 KiB/s, c, d failed":           {Sources: []v1.ReplicaSource{{Name: "b", Rate: 5000}, {Name: "c"}, {Name: "d", Failed: "lied"}}},
		"node of 2.0 MiB/s, other 1.0 KiB/s": {Sources: []v1.ReplicaSource{{Name: "node of", Rate: 2 << 20}, {Name: "other", Rate: 1 << 10}}},
	} {
		if got := sourceText(p); got != want {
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
		got := regionBar(v1.RegionStatus{Region: "b", State: p.State, Replicas: []v1.Replica{p}}).Note
		if p.Paused != nil {
			got = got[:len("paused")]
		}
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// A version whose import failed has no replica to carry the error.
func TestFailedImportIsShown(t *testing.T) {
	v := v1.VersionStatus{Gallery: "g", Image: "i", Name: "1.0.0", State: "Failed", Reason: "SourceMissing", LastError: "404", Regions: []v1.RegionStatus{{Region: "a", State: "Unknown"}}}
	for name, x := range map[string]output.Table{"status": statusTable(v1.Status{Versions: []v1.VersionStatus{v}}, statusView{}), "status of it": replicaTable(v)} {
		row := x.Rows[len(x.Rows)-1]
		if name == "status" {
			row = x.Rows[len(x.Rows)-2] // its region follows
		}
		if text := strings.Join(row, " "); !strings.Contains(text, "g/i/1.0.0") || !strings.Contains(text, "Failed") || !strings.Contains(text, "SourceMissing: 404") || x.Head != nil && len(row) != len(x.Head) {
			t.Errorf("%s: %q", name, row)
		}
	}
}

func TestWatchReportsRevocationAndUndo(t *testing.T) {
	healthy := statusView{}.watchLines(v1.VersionStatus{})
	revoked := statusView{}.watchLines(v1.VersionStatus{Revocation: &v1.Revocation{Reason: "broken"}})
	got := slices.Concat(changedLines(nil, healthy), changedLines(healthy, revoked), changedLines(revoked, revoked), changedLines(revoked, healthy))
	if !slices.Equal(got, []string{"Revoked (broken)", "no longer withheld"}) {
		t.Errorf("got %q", got)
	}
}
