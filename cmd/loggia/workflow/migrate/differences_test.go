package migrate

import (
	"strings"
	"testing"

	"loggia/api/v1"
)

func TestRepeatListsDifferences(t *testing.T) {
	const both = `"targetRegions": [{"name": "westeurope"}, {"name": "eastus"}]`
	mapping := map[string][]string{"westeurope": {"west"}, "eastus": {"east"}}
	west, east := v1.TargetRegion{Name: "west"}, v1.TargetRegion{Name: "east"}
	for _, test := range []struct {
		profile string
		mapping map[string][]string
		here    []v1.TargetRegion
		want    string
	}{
		{both, mapping, []v1.TargetRegion{west, east}, ""},
		{both, nil, []v1.TargetRegion{east}, ""},
		{both, mapping, []v1.TargetRegion{west, east, {Name: "edge"}}, ""},
		{both, mapping, []v1.TargetRegion{west}, "not in east"},
		{"", mapping, []v1.TargetRegion{west, east}, "in east, but not in its region in Azure"},
		{`"replicaCount": 2`, mapping, []v1.TargetRegion{west}, "the replica count in west is 1 instead of 2"},
		{`"excludeFromLatest": true`, mapping, []v1.TargetRegion{west}, "excludeFromLatest is true in Azure"},
		{`"targetRegions": [{"name": "eastus", "excludeFromLatest": true}]`, mapping, []v1.TargetRegion{east},
			"excludeFromLatest for east is true in Azure"},
		{`"endOfLifeDate": "2099-01-01T00:00:00Z"`, mapping, []v1.TargetRegion{west}, "another end of life"},
	} {
		p := planner{Migration: Migration{Options: Options{Regions: test.mapping}}, Plan: &Plan{}, connected: "west"}
		v := &versionPlan{Item: p.add("v"), source: version(t, "1.0.0", "Succeeded", test.profile)}
		existing := v1.Version{TargetRegions: test.here, Tags: map[string]string{versionTag: v.source.identity()}}
		err := p.compareVersion(t.Context(), &definitionPlan{Item: &Item{}}, v, existing)
		if got := strings.Join(v.Differences, "; "); err != nil || v.Action != Exists || got != test.want {
			t.Errorf("%s: %s with %q, %v; want %q", test.profile, v.Action, got, err, test.want)
		}
	}
}

func TestRepeatListsVersionsDeletedInAzure(t *testing.T) {
	copied := map[string]string{versionTag: "x"}
	p := planner{Plan: &Plan{}}
	p.listDeleted("g/i", []v1.Version{
		{Name: "4.0.0"}, // published here
		{Name: "3.0.0", Tags: copied, Revocation: &v1.Revocation{}},
		{Name: "2.0.0", Tags: copied, LatestIn: []string{"west"}},
		{Name: "1.0.0", Tags: copied},
	}, []sourceVersion{version(t, "1.0.0", "Succeeded", "")})
	if len(p.Items) != 1 {
		t.Fatalf("%d items, want 1", len(p.Items))
	}
	if item := p.Items[0]; item.Name != "g/i/2.0.0" || strings.Join(item.Differences, "; ") != "no longer in Azure; still latest in west" {
		t.Errorf("got %+v", item)
	}
}
