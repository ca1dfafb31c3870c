//go:build full

package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// TestScalingGuide follows docs/operations/scaling.md.
func TestScalingGuide(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b", "--zones", "3", "--premium")
	dir := t.TempDir()
	file, out := image(t, filepath.Join(dir, "image"), 16, 1), filepath.Join(dir, "out")
	c.ok(t, "publish", file, "g/i/1.0.0", "--regions", "a=4,b=1=Standard_ZRS")
	c.at("b").ok(t, "pull", "g/i/1.0.0", "-o", out, "--zone", "2")
	same(t, out, file)
	replicasInB := func() []v1.Replica {
		return read[v1.VersionStatus](t, c.at("a"), "status", "g/i/1.0.0").Regions[1].Replicas
	}
	for _, r := range replicasInB() {
		if (r.BytesRead > 0) != (r.Zone == "2") {
			t.Errorf("zone %q served %d bytes to a reader in zone 2", r.Zone, r.BytesRead)
		}
	}

	advice := c.ok(t, "advise", "g/i/latest", "--vms", "81", "--scale-sets", "2")
	t.Log("\n" + advice)
	for want, times := range map[string]int{"raise the replica count": 0, "add nodes": 2, "no throughput (1 of 4)": 1, "use Standard_ZRS": 1} {
		if strings.Count(advice, want) != times {
			t.Errorf("want %q %d times in the advice", want, times)
		}
	}
	wantTexts(t, advice, "REGION REPLICAS STORES RECOMMENDED ADVICE")
	c.atTerminalOf(t, 200, "advise g/i/latest --vms 81", "", 0, "RECOMMENDED AZURE LIMIT ADVICE")
	c.fails(t, 2, []string{"--vms"}, "advise", "g/i/1.0.0")
	c.fails(t, 2, []string{"--vms -1"}, "advise", "g/i/1.0.0", "--vms=-1")
	c.fails(t, 2, []string{"--zones 4"}, "dev", "--zones", "4")

	// At this rate the new replicas complete in time only if they are copied inside region b.
	c.ok(t, "limit", "set", "64KiB/s", "--from", "a", "--to", "b")
	id := read[v1.Version](t, c.user, "version", "show", "g/i/1.0.0").ID
	patch := `{"properties":{"publishingProfile":{"targetRegions":[{"name":"a","regionalReplicaCount":4},
		{"name":"b","additionalReplicaSets":[{"storageAccountType":"Premium_LRS","regionalReplicaCount":1}]}]}}}`
	if a := c.sendRequest(t, "PATCH", c.address("a")+id+"?api-version=2024-03-03", c.vars["LOGGIA_TOKEN"], []byte(patch),
		"Content-Type", "application/json"); a.status/100 != 2 {
		t.Fatalf("adding a replica set: %d %s", a.status, a.body)
	}
	c.ok(t, "version", "update", "g/i/1.0.0", "--regions", "a,b=2") // keeps the set
	c.ok(t, "wait", "g/i/1.0.0", "--timeout", "60s")
	replicas := replicasInB()
	if len(replicas) != 7 || replicas[0].Store != "premium" {
		t.Fatalf("want 1 premium replica and 2 in 3 zones each: %+v", replicas)
	}
}
