//go:build full

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// stored returns the objects of a region's store, by path.
func (c *cluster) stored(t *testing.T, region string) (files map[string]int64, bytes int64) {
	t.Helper()
	return objects(t, filepath.Join(c.dir, "data", region, "store"))
}

// packs are the paths of a region's data packs.
func (c *cluster) packs(t *testing.T, region string) (out []string) {
	t.Helper()
	files, _ := c.stored(t, region)
	for path := range files {
		if strings.Contains(path, "/1/p/") {
			out = append(out, path)
		}
	}
	return out
}

// TestCollect deletes versions and runs GC, then detects and repairs damage injected into a region's store.
func TestCollect(t *testing.T) {
	c := startDev(t, "a,b", "--collection-grace", "200ms")
	dir := t.TempDir()
	s := seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one.raw"), 24, s)
	two := changed(t, one, filepath.Join(dir, "two.raw"), s+1)
	other := image(t, filepath.Join(dir, "other.raw"), 24, s+7)
	c.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b")
	c.ok(t, "publish", two, "g/i/1.0.1", "--regions", "a,b")
	c.ok(t, "publish", other, "g/other/1.0.0", "--regions", "a,b")
	pull := func(t *testing.T) {
		t.Helper()
		for _, region := range []string{"a", "b"} {
			out := filepath.Join(t.TempDir(), "out")
			c.at(region).ok(t, "pull", "g/i/1.0.1", "-o", out)
			same(t, out, two)
		}
	}

	t.Run("deleted versions are collected", func(t *testing.T) {
		_, before := c.stored(t, "a")
		c.ok(t, "version", "delete", "g/i/1.0.0")
		c.ok(t, "version", "delete", "g/other/1.0.0")
		dry := read[v1.Collections](t, c.user, "operator", "collect", "--region", "a", "--dry-run")
		if _, now := c.stored(t, "a"); now != before || dry.Value[0].GarbageBytes == 0 || dry.Value[0].State != "DryRun" {
			t.Errorf("a dry run: from %d to %d bytes, %+v", before, now, dry)
		}
		for _, region := range []string{"a", "b"} { // requested at a, runs in both regions
			_, before := c.stored(t, region)
			got := read[v1.Collections](t, c.user, "operator", "collect", "--region", region)
			_, after := c.stored(t, region)
			if len(got.Value) != 1 || got.Value[0].State != "Done" || got.Value[0].Unexplained != 0 || float64(after) > 1.3*float64(got.Value[0].Live) {
				t.Errorf("region %s: from %d to %d bytes, %+v", region, before, after, got)
			}
		}
		pull(t)
		for _, region := range []string{"a", "b"} {
			if counts, all := check(t, c.user, 0, "--region", region); len(counts) > 0 {
				t.Errorf("region %s: %+v", region, all)
			}
		}
	})

	t.Run("a new region copies what is left, and a new version builds on it", func(t *testing.T) {
		c.ok(t, "publish", one, "g/i/1.0.2", "--regions", "a,b")
		out := filepath.Join(t.TempDir(), "out")
		c.at("b").ok(t, "pull", "g/i/1.0.2", "-o", out)
		same(t, out, one)
	})

	t.Run("injected damage is found and repaired", func(t *testing.T) {
		packs := c.packs(t, "b")
		if err := os.Remove(packs[0]); err != nil {
			t.Fatal(err)
		}
		edit(t, packs[1], 100, []byte("damage"))
		stray := filepath.Join(filepath.Dir(packs[1]), strings.Repeat("ab", 32))
		if err := os.WriteFile(stray, []byte("stray"), 0o600); err != nil {
			t.Fatal(err)
		}
		if counts, all := check(t, c.user, 9, "--region", "b", "--quick"); counts["lost"] != 1 || counts["orphaned"] == 0 {
			t.Errorf("a quick check finds %+v", all)
		}
		if counts, all := check(t, c.user, 9, "--region", "b", "--repair"); counts["lost"] != 1 || counts["damaged"] != 1 {
			t.Errorf("the check finds %+v", all)
		}
		c.ok(t, "wait", "g/i/1.0.1", "--through-failures")
		c.ok(t, "wait", "g/i/1.0.2", "--through-failures")
		pull(t)
		// While damage is on record, garbage collection spares the stray object, since it cannot tell what is in it.
		eventually(t, "a scrub to confirm the repair", func() error {
			for _, r := range read[v1.Status](t, c.user, "status").Regions {
				if r.Name == "b" && (r.Check == nil || r.Check.Bad() > 0) {
					return fmt.Errorf("%+v", r.Check)
				}
			}
			return nil
		})
		c.ok(t, "operator", "collect", "--region", "b")
		if counts, all := check(t, c.user, 0, "--region", "b"); len(counts) > 0 {
			t.Errorf("after repair and collection: %+v", all)
		}
	})

	t.Run("off means off", func(t *testing.T) {
		c.ok(t, "operator", "collect", "off")
		c.fails(t, 5, []string{"gc on"}, "operator", "collect", "--region", "a")
		c.ok(t, "operator", "collect", "on")
		c.ok(t, "operator", "collect", "--region", "a")
		c.fails(t, 3, nil, "operator", "collect", "--region", "nowhere")
		c.fails(t, 2, nil, "verify")
		c.fails(t, 3, nil, "verify", "--region", "a", "--store", "none")
	})
}

// TestCollectSurvivesKill kills the cluster during GC. After the restart, GC must finish on its own.
func TestCollectSurvivesKill(t *testing.T) {
	c := startDev(t, "a", "--collection-grace", "1s", "--collection-period", "2s")
	dir := t.TempDir()
	s := seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one.raw"), 24, s)
	two := image(t, filepath.Join(dir, "two.raw"), 24, s+1)
	c.ok(t, "publish", one, "g/i/1.0.0")
	c.ok(t, "publish", two, "g/i/1.0.1")
	_, before := c.stored(t, "a")
	c.ok(t, "version", "delete", "g/i/1.0.0")
	c.ok(t, "operator", "collect", "--region", "a", "--no-wait")
	c.proc.kill(t)
	env := filepath.Join(c.dir, "env2")
	c.proc = start(t, filepath.Join(c.dir, "log2"), "dev", "--regions", "a", "--data", filepath.Join(c.dir, "data"), "--env-file", env, "--port", "0",
		"--collection-grace", "1s", "--collection-period", "2s")
	eventually(t, "the cluster to be back", func() error { return c.source(env) })
	eventually(t, "the bytes to go", func() error {
		if _, now := c.stored(t, "a"); now > before*6/10 {
			said := c.run(t, "operator", "collect", "status", "--output", "json")
			return fmt.Errorf("%d of %d bytes: %s%s", now, before, said.out, said.err)
		}
		return nil
	})
	out := filepath.Join(dir, "out")
	c.ok(t, "pull", "g/i/1.0.1", "-o", out)
	same(t, out, two)
	check(t, c.user, 0, "--region", "a")
}

// The test deletes the list of objects marked for deletion. The region must still verify, an interrupted publish must
// resume, and the next GC run must reclaim the space.
func TestCollectAfterLosingDeletionList(t *testing.T) {
	c := startDev(t, "a", "--collection-grace", "3s")
	dir := t.TempDir()
	s := seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one.raw"), 24, s)
	two := image(t, filepath.Join(dir, "two.raw"), 24, s+1)
	c.ok(t, "publish", one, "g/i/1.0.0")
	c.ok(t, "publish", image(t, filepath.Join(dir, "kept.raw"), 4, s+2), "g/kept/1.0.0")
	g, url := startGate(t, c.address("a"), 6*mib, -1)
	killed(t, g, c.with("LOGGIA_ADDRESS="+url).command("publish", two, "g/i/2.0.0", "--base", ""))
	g.cut()
	c.ok(t, "version", "delete", "g/i/1.0.0")
	c.ok(t, "operator", "collect", "--region", "a", "--no-wait")
	eventually(t, "a list to lose", func() error {
		files, _ := c.stored(t, "a")
		for path := range files {
			if strings.Contains(path, "/1/g/") {
				return os.Remove(path)
			}
		}
		return errors.New("there is none")
	})
	if counts, all := check(t, c.user, 9, "--region", "a"); counts["lost"] != 1 || counts["damaged"]+counts["unknown"] > 0 {
		t.Errorf("a check finds %+v, want the lost list", all)
	}
	c.ok(t, "publish", two, "g/i/2.0.0", "--base", "")
	c.ok(t, "operator", "collect", "--region", "a")
	got := read[v1.Collections](t, c.user, "operator", "collect", "--region", "a")
	if _, now := c.stored(t, "a"); got.Value[0].State != "Done" || float64(now) > 1.3*float64(got.Value[0].Live) {
		t.Errorf("%d bytes are left, %+v", now, got)
	}
	out := filepath.Join(dir, "out")
	c.ok(t, "pull", "g/i/2.0.0", "-o", out)
	same(t, out, two)
}

// TestPurge deletes a version that shares packs with another. Normal GC leaves its small amount of unique data in
// place, but a purge removes it (D7).
func TestPurge(t *testing.T) {
	c := startDev(t, "a", "--collection-grace", "200ms")
	dir := t.TempDir()
	s := seeded.Seed(t)
	const size = 32
	one := image(t, filepath.Join(dir, "one.raw"), size, s)
	two := changed(t, one, filepath.Join(dir, "two.raw"), s+1)
	b, err := os.ReadFile(one)
	if err != nil {
		t.Fatal(err)
	}
	secret := b[(size/2)*mib+mib/2:][:32] // incompressible, so it is stored verbatim
	holds := func() bool {
		t.Helper()
		files, _ := c.stored(t, "a")
		for path := range files {
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if bytes.Contains(b, secret) {
				return true
			}
		}
		return false
	}
	c.ok(t, "publish", one, "g/i/1.0.0")
	c.ok(t, "publish", two, "g/i/1.0.1")
	c.ok(t, "version", "delete", "g/i/1.0.0")
	c.ok(t, "operator", "collect", "--region", "a")
	if !holds() {
		t.Error("a collection leaves nothing to purge")
	}
	c.fails(t, 2, nil, "operator", "collect", "--region", "a", "--purge", "--dry-run")
	c.ok(t, "operator", "collect", "--region", "a", "--purge")
	if holds() {
		t.Error("bytes of a deleted version are left")
	}
	out := filepath.Join(dir, "out")
	c.ok(t, "pull", "g/i/1.0.1", "-o", out)
	same(t, out, two)
	if counts, all := check(t, c.user, 0, "--region", "a"); len(counts) > 0 {
		t.Errorf("a check finds %+v", all)
	}
}
