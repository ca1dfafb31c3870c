package versioncmd

import (
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
)

func sampleVersions(now time.Time) []v1.Version {
	west, both := []v1.TargetRegion{{Name: "west"}}, []v1.TargetRegion{{Name: "west"}, {Name: "east"}}
	days := func(n time.Duration) time.Time { return now.Add(-n * 24 * time.Hour) }
	return []v1.Version{
		{Name: "1.0.0", State: "Completed", TargetRegions: west, Published: days(100), Tags: map[string]string{"Tested": "yes"}},
		{Name: "1.1.0", State: "Completed", TargetRegions: both, Published: days(50), LastDownloaded: days(1),
			Channels: []v1.VersionChannel{{Name: "stable", Regions: []string{"east"}}}},
		{Name: "1.2.0", State: "Completed", TargetRegions: both, Published: days(9), Revocation: &v1.Revocation{Reason: "bad"}},
		{Name: "1.3.0", State: "Completed", TargetRegions: both, Published: days(2), LatestIn: []string{"west", "east"},
			Tags: map[string]string{"tested": "no"}},
	}
}

func TestVersionFilters(t *testing.T) {
	now, month := time.Now(), 30*24*time.Hour
	for _, test := range []struct {
		filter versionFilter
		want   string
	}{
		{versionFilter{}, "1.0.0 1.1.0 1.2.0 1.3.0"},
		{versionFilter{state: "revoked"}, "1.2.0"},
		{versionFilter{state: "Completed", region: "EAST"}, "1.1.0 1.3.0"},
		{versionFilter{channel: "stable"}, "1.1.0"},
		{versionFilter{channel: "stable", region: "west"}, ""},
		{versionFilter{channel: "latest"}, "1.3.0"},
		{versionFilter{tags: []string{"tested"}}, "1.0.0 1.3.0"},
		{versionFilter{tags: []string{"tested=yes"}}, "1.0.0"},
		{versionFilter{olderThan: month}, "1.0.0 1.1.0"},
		{versionFilter{unusedFor: month}, "1.0.0"},
	} {
		var got []string
		for _, v := range sampleVersions(now) {
			if test.filter.matches(v, now) {
				got = append(got, v.Name)
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v selects %v, want %s", test.filter, got, test.want)
		}
	}
}

func TestVersionTableFits(t *testing.T) {
	versions := sampleVersions(time.Now())
	for i := range versions {
		v := &versions[i]
		v.Gallery, v.Image, v.Encrypted = "production-images", "debian-12-hard", true
		v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: "germanywestcentral", ReplicaCount: 3})
	}
	versions[0].Gallery = "7f6b5b0e-3c53-4f0a-9d5e-0a1b2c3d4e5f-GOLDEN"
	versions[2].Revocation.Reason = strings.Repeat("does not boot ", 30)
	var out strings.Builder
	if err := (&output.Printer{Out: &out}).PrintTable(describe.VersionTable(versions...)); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(out.String()) {
		if len(line) > output.TableWidth+1 || strings.Contains(line, "7f6b5b0e") {
			t.Fatalf("too wide, or with an id:\n%s", &out)
		}
	}
}
