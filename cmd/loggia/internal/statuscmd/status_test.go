package statuscmd

import (
	"slices"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
)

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
