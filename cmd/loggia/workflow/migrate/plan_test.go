package migrate

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"loggia/api/v1"
)

// version returns a version in West Europe. profile has the members of its publishingProfile.
func version(t *testing.T, name, state, profile string) (v sourceVersion) {
	t.Helper()
	err := json.Unmarshal(fmt.Appendf(nil, `{"id": "/v", "name": %q, "location": "westeurope",
		"properties": {"provisioningState": %q, "publishingProfile": {%s}}}`, name, state, profile), &v)
	if err != nil {
		t.Fatal(err)
	}
	v.number = storedNumber(name)
	return v
}

func TestSelectVersionsKeepsLatestOfEachRegion(t *testing.T) {
	all := []sourceVersion{
		version(t, "7.0.0", "Failed", ""),
		version(t, "6.0.0", "Succeeded", `"excludeFromLatest": true`),
		version(t, "5.0.0", "Updating", ""),
		version(t, "4.0.0", "Succeeded", `"targetRegions": [{"name": "West Europe"}, {"name": "eastus", "excludeFromLatest": true}]`),
		version(t, "3.0.0", "Succeeded", ""),
		version(t, "2.0.0", "Succeeded", `"excludeFromLatest": true, "targetRegions": [{"name": "East US", "excludeFromLatest": false}]`),
		version(t, "1.0.0", "Succeeded", ""),
	}
	for count, want := range map[int]string{0: "654321", 1: "6542", 4: "65432"} {
		selected, _ := selectVersions(all, count)
		got := ""
		for _, v := range selected {
			got += v.Name[:1]
		}
		if got != want {
			t.Errorf("--latest %d selects %s, want %s", count, got, want)
		}
	}
}

func TestPlanVersion(t *testing.T) {
	const (
		customerKey = `"targetRegions": [{"name": "westeurope", "encryption": {"osDiskImage": {"diskEncryptionSetId": "/key"}}}]`
		two         = `"replicaCount": 2, "targetRegions": [{"name": "West Europe", "storageAccountType": "Premium_LRS"},
			{"name": "North Europe", "regionalReplicaCount": 3, "storageAccountType": "Standard_ZRS", "excludeFromLatest": true}]`
		home, away = `{"region": "West Europe", "state": "Completed"}`, `{"region": "North Europe", "state": "Completed"}`
	)
	type regions = map[string][]string
	for _, test := range []struct {
		profile, replicas string // replicas is "" if Azure is not asked
		options           Options
		want              string
	}{
		{two, away + "," + home, Options{Regions: regions{"westeurope": {"west"}, "northeurope": {"east"}}},
			"create [west=2=Premium_LRS east=3] from westeurope, latest in [true false]"},
		{two, away, Options{Regions: regions{"westeurope": {"east"}, "northeurope": {"east"}}}, "create [east=3] from northeurope, latest in [false true]"},
		{two, home, Options{}, "create [west=1] from westeurope, latest in [true false]"},
		{two, "", Options{Regions: regions{"eastus": {"east"}}}, "skip no --region"},
		{two, `{"region": "West Europe", "state": "Failed"}`, Options{}, "conflict it has no complete replica"},
		{customerKey, "", Options{}, "conflict it has a customer-managed key"},
		{`"targetRegions": [{"name": "westeurope", "encryption": {"dataDiskImages": [{"lun": 0, "diskEncryptionSetId": "/key"}]}}]`,
			"", Options{}, "conflict it has a customer-managed key"},
		{customerKey, home, Options{AllowPlaintext: true}, "create"},
		{customerKey, home, Options{EncryptionSet: "/set"}, "create"},
		{`"targetRegions": [{"encryption": {"osDiskImage": {"securityProfile": {"confidentialVMEncryptionType": "EncryptedWithPmk"}}}}]`,
			"", Options{}, "skip its OS disk is encrypted"},
	} {
		var exchanges []exchange
		if test.replicas != "" {
			exchanges = []exchange{{"GET /v", 200, `{"properties": {"replicationStatus": {"summary": [` + test.replicas + `]}}}`, nil}}
		}
		azure, _ := scripted(t, exchanges...)
		p := planner{Migration: Migration{Options: test.options, Azure: azure}, Plan: &Plan{gallery: &Item{}}, connected: "west",
			regions: []v1.Region{{Name: "west", Stores: []v1.Store{{Class: "premium"}}}, {Name: "east"}}}
		v := &versionPlan{Item: p.add("v"), source: version(t, "1.0.0", "Succeeded", test.profile)}
		err := p.planVersion(t.Context(), &definitionPlan{Item: &Item{}}, v, storedImage{})
		got := fmt.Sprint(v.Action, " ", v.Reason)
		if v.Action == Create {
			got += fmt.Sprintf("%v from %s, latest in %v", v.Regions, v.TemporaryDisks[0].Location,
				[]bool{canBeLatest(v.request, "west"), canBeLatest(v.request, "east")})
		}
		if err != nil || !strings.HasPrefix(got, test.want) {
			t.Errorf("got %q, %v; want %q", got, err, test.want)
		}
	}
}

func TestOlderVersionDoesNotBecomeLatest(t *testing.T) {
	both := []v1.TargetRegion{{Name: "west"}, {Name: "east"}}
	higher := func(state string, latestIn ...string) []v1.Version {
		return []v1.Version{{Name: "1.10.0", TargetRegions: both, State: state, LatestIn: latestIn}}
	}
	for _, test := range []struct {
		higher   Action
		stored   []v1.Version
		excluded bool
		want     string
	}{
		{Created, higher("Completed", "west", "east"), false, "<nil>"},
		{Created, higher("InProgress", "west"), false, "1.10.0 in east<nil>"},
		{Created, higher("InProgress", "west"), true, "<nil>"},
		{Created, higher("Failed", "west"), false, "held back: it would become latest in east, which lacks 1.10.0"},
		{Failed, nil, false, "held back: it would become latest in west, which lacks 1.10.0"},
		{Skip, nil, false, "<nil>"},
	} {
		d := definitionPlan{versions: []*versionPlan{
			{Item: &Item{Action: test.higher}, source: version(t, "1.10.0", "", ""), request: v1.Version{TargetRegions: both}},
			{source: version(t, "1.9.0", "", ""), request: v1.Version{TargetRegions: both, ExcludeFromLatest: test.excluded}}}}
		if got := fmt.Sprint(d.pendingHigherVersion(d.versions[1], test.stored)); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func TestDefinitionsAreComparedByMeaning(t *testing.T) {
	for _, pair := range [][3]string{
		{"architecture", ``, `"x64"`},
		{"endOfLifeDate", `"2030-01-01T01:00:00+01:00"`, `"2030-01-01T00:00:00Z"`},
		{"recommended", `{"vCPUs": {}, "memory": {}}`, ``},
		{"features", `[{"name": "a", "value": "True"}, {"name": "b"}]`, `[{"name": "b"}, {"value": "true", "name": "a"}]`},
	} {
		if a, b := canonical(pair[0], []byte(pair[1])), canonical(pair[0], []byte(pair[2])); string(a) != string(b) {
			t.Errorf("%s: %s differs from %s", pair[0], a, b)
		}
	}
}
