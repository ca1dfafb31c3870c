//go:build full

package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// The test damages both replicas of a version, and its status must report that. Each region still has what the other
// lacks, so both replicas are repaired from the remaining data.
func TestRepairFromTwoDamagedReplicas(t *testing.T) {
	s := startServersWith(t, []string{"a", "b"}, nil, repairOff) // both replicas are marked before either is repaired
	packs := func(region string) []string { return slices.Collect(maps.Keys(s.objectsUnder(t, "/1/p/", region))) }
	dir := t.TempDir()
	n := seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one"), 16, n)
	two := changed(t, one, filepath.Join(dir, "two"), n+1)
	const version = "g/i/1.0.1"
	s.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b")
	first := map[string][]string{"a": packs("a"), "b": packs("b")}
	s.ok(t, "publish", two, version, "--base", "g/i/1.0.0", "--regions", "a,b")
	s.ok(t, "version", "delete", "g/i/1.0.0")

	// One region loses the first version's data, and the other loses the second's.
	for _, p := range packs("a") {
		if !slices.Contains(first["a"], p) {
			remove(t, p)
		}
	}
	for _, p := range first["b"] {
		remove(t, p)
	}
	for _, region := range s.regions {
		check(t, s.user, 9, "--region", region)
	}
	status := read[v1.VersionStatus](t, s.user, "status", version)
	for _, region := range s.regions {
		if r := replicas(status, region); len(r) != 1 || r[0].Reason != "Damaged" {
			t.Errorf("region %s: %+v", region, r)
		}
	}
	s.says(t, "doctor", 1, version, "damaged in a, b, and has no healthy replica")
	for _, region := range s.regions {
		check(t, s.user, 9, "--region", region, "--repair")
	}
	s.ok(t, "wait", version)
	s.awaitStores(t, 0, 0)
	for _, region := range []string{"a", "b"} {
		out := filepath.Join(dir, "out-"+region)
		s.at(region).ok(t, "pull", version, "-o", out)
		same(t, out, two)
		check(t, s.user, 0, "--region", region)
	}
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
}

// A store that lost its identity object must be recognized as the same store, with all its data.
func TestStoreWithoutIdentityObject(t *testing.T) {
	s := startServers(t, []string{"a"}, nil)
	dir := t.TempDir()
	file := image(t, filepath.Join(dir, "one"), 8, seeded.Seed(t))
	s.ok(t, "publish", file, "g/i/1.0.0")
	was := storeState(t, s, "a", "a", "ok")
	s.daemons["a"].stop(t)
	files, _ := objects(t, filepath.Join(s.home("a"), "store"))
	for path := range files {
		if filepath.Base(path) == "loggia.json" {
			remove(t, path)
		}
	}
	s.begin("a")
	s.ready(t, "a")
	if now := storeState(t, s, "a", "a", "ok"); now.ID != was.ID {
		t.Errorf("the store is %s, and was %s", now.ID, was.ID)
	}
	out := filepath.Join(dir, "out")
	s.ok(t, "pull", "g/i/1.0.0", "-o", out)
	same(t, out, file)
	check(t, s.user, 0, "--region", "a")
}
