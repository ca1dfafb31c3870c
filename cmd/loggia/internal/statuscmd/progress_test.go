package statuscmd

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/replication"
)

const limitNote = "limited to 12.5 MB/s by r000->*, shared by 38 transfers"

// largeVersion has 60 complete regions, 38 that copy from 6 sources each, 1 that waits and 1 that has failed.
func largeVersion() v1.VersionStatus {
	s := v1.VersionStatus{Gallery: "g", Image: "i", Name: "1.0.0", State: "InProgress"}
	for i := range 100 {
		p := v1.Replica{State: "Completed", Total: 1 << 30, Sent: 1 << 30}
		switch {
		case i == 99:
			p = v1.Replica{State: "Failed", Total: 1 << 30, Step: "retry", Reason: "StoreFull", LastError: "\x1b[31m" + strings.Repeat(" ééééé", 50) + " end"}
		case i == 98:
			p = v1.Replica{State: "Unknown", Total: 1 << 30, Step: "waiting for a slot"}
		case i >= 60:
			p = v1.Replica{State: "Replicating", Total: 1 << 30, Sent: 1000 << 20, Rate: 1000 << 10, ETA: 40000, Step: "copying", ETANote: limitNote}
			for n := range 6 {
				p.Sources = append(p.Sources, v1.ReplicaSource{Name: fmt.Sprintf("r%03d", n), Bytes: int64(n + 1), Rate: 1000})
			}
		}
		s.Regions = append(s.Regions, v1.RegionStatus{Region: fmt.Sprintf("r%03d", i), State: p.State, Replicas: []v1.Replica{p}})
	}
	return s
}

func requireFits(t *testing.T, text string, columns, lines int, want ...string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if n := utf8.RuneCountInString(line) - 1; n > columns {
			t.Errorf("%d columns, want at most %d: %s", n, columns, line)
		}
	}
	if n := strings.Count(text, "\n"); n > lines || strings.Contains(text, "\x1b") {
		t.Errorf("%d lines, want at most %d and no escape sequence:\n%s", n, lines, text)
	}
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

func TestVersionStatusFits(t *testing.T) {
	render := func(s v1.VersionStatus) string {
		var out strings.Builder
		if err := printVersionStatus(&output.Printer{Out: &out}, s); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	s := largeVersion()
	requireFits(t, render(s), 100, 35, "60 completed, 38 copying, 1 waiting, 1 with errors", "r099: StoreFull", "é end",
		"r060, r061, r062, r063, r064 and 33 more: "+limitNote, "from r005, r004 and 4 more", "80 of 100 regions are not listed")

	s.Regions = s.Regions[59:62]
	s.Regions[1].Region = strings.Repeat("long", 15)
	requireFits(t, render(s), 100, 12, "r059", "1/1", "100%")

	s = v1.VersionStatus{State: "Failed", Reason: "SourceMissing", LastError: "404", Regions: []v1.RegionStatus{{Region: "a", State: "Unknown"}}}
	requireFits(t, render(s), 100, 5, "SourceMissing: 404")
}

func TestProgressOfManyRegionsFitsATerminal(t *testing.T) {
	render := func(s v1.VersionStatus) (text string) {
		for _, b := range replication.Bars(s, 0) {
			text += strings.Join(b.Lines(80), "\n") + "\n"
		}
		return text
	}
	s := largeVersion()
	requireFits(t, render(s), 79, 12, "100 regions", "1 with errors", "r099", "StoreFull", "r098", limitNote)
	s.Regions = s.Regions[:60]
	requireFits(t, render(s), 79, 1, "60 completed")
}

func TestClusterStatusListsRegionsThatNeedAttention(t *testing.T) {
	s := v1.Status{Versions: []v1.VersionStatus{largeVersion()}}
	for _, r := range s.Versions[0].Regions {
		s.Regions = append(s.Regions, v1.Region{Name: r.Region, Nodes: 1, Stores: []v1.Store{{Name: "main", State: "ok"}}, Check: &v1.RegionCheck{}})
		s.Limits = append(s.Limits, v1.Limit{To: r.Region, Rate: "1 MB/s"})
	}
	s.Regions[10].Stores[0].State = "full"
	s.Regions[11].Check.Failed = 1
	render := func(view statusView) string {
		var out strings.Builder
		if err := (&output.Printer{Out: &out}).PrintTable(statusTable(s, view)); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	requireFits(t, render(statusView{}), 1000, 20, "100 with 100 nodes", "store r010/main", "scrub of r011", "StoreFull")
	requireFits(t, render(statusView{region: "R020"}), 1000, 22, "region r020", "r020         100%")
	if n := strings.Count(render(statusView{wide: true}), "r030"); n != 3 {
		t.Errorf("--wide names a healthy region %d times, want as a region, in a limit and in the version", n)
	}
}
