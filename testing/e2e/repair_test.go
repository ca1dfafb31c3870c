//go:build full

package e2e

import (
	"fmt"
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
	c := startDev(t, "a,b", "--checks-period", "0")
	dir := t.TempDir()
	n := seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one"), 16, n)
	two := changed(t, one, filepath.Join(dir, "two"), n+1)
	const version = "g/i/1.0.1"
	c.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b")
	first := map[string][]string{"a": c.packs(t, "a"), "b": c.packs(t, "b")}
	c.ok(t, "publish", two, version, "--base", "g/i/1.0.0", "--regions", "a,b")
	c.ok(t, "version", "delete", "g/i/1.0.0")

	// One region loses the first version's data, and the other loses the second's.
	for _, p := range c.packs(t, "a") {
		if !slices.Contains(first["a"], p) {
			remove(t, p)
		}
	}
	for _, p := range first["b"] {
		remove(t, p)
	}
	for _, way := range [][2]string{{"a", "b"}, {"b", "a"}} {
		c.ok(t, "limit", "set", "64KiB/s", "--from", way[0], "--to", way[1]) // neither replica is repaired before the other is marked as damaged
	}
	c.run(t, "verify", "--region", "b", "--repair")
	c.ok(t, "pause", version, "--region", "b") // a running repair there still assumes a complete source
	c.run(t, "verify", "--region", "a", "--repair")
	why := func(want string) func() error {
		return func() error {
			s := read[v1.VersionStatus](t, c.user, "status", version)
			for _, region := range s.Regions {
				for _, r := range region.Replicas {
					if r.State == "Completed" || r.Reason != want {
						return fmt.Errorf("%+v", r)
					}
				}
			}
			return nil
		}
	}
	eventually(t, "both replicas to report NoSource", why("NoSource"))
	for _, way := range [][2]string{{"a", "b"}, {"b", "a"}} {
		c.ok(t, "limit", "remove", "--from", way[0], "--to", way[1])
	}
	c.ok(t, "resume", version, "--region", "b")
	c.ok(t, "wait", version, "--through-failures")
	for _, region := range []string{"a", "b"} {
		out := filepath.Join(dir, "out-"+region)
		c.at(region).ok(t, "pull", version, "-o", out)
		same(t, out, two)
		check(t, c.user, 0, "--region", region)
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
