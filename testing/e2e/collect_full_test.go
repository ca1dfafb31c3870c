//go:build full

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// The test publishes, replicates, deletes and runs GC concurrently, with a minimal grace period. No remaining version
// may lose data (D2).
func TestCollectDuringPublishes(t *testing.T) {
	c := startDev(t, "a,b", "--collection-grace", "50ms")
	dir := t.TempDir()
	s := seeded.Seed(t)
	const versions, keep = 10, 3
	name := func(n int) string { return fmt.Sprintf("g/i/1.0.%d", n) }
	file := func(n int) string { return filepath.Join(dir, fmt.Sprintf("%d.raw", n)) }
	image(t, file(0), 16, s)
	for n := 1; n < versions; n++ {
		changed(t, file(n-1), file(n), s+uint64(n))
	}
	stop := make(chan struct{})
	var collecting sync.WaitGroup
	for _, region := range []string{"a", "b"} {
		collecting.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if r := c.run(t, "operator", "collect", "--region", region); r.code != 0 {
					t.Errorf("%s: exit %d: %s%s", r.name(), r.code, r.out, r.err)
					return
				}
			}
		})
	}
	for n := range versions {
		// Every third image was just deleted, so its chunks are indexed but marked for deletion.
		f := file(n)
		if n%3 == 2 && n >= keep {
			f = file(n - keep)
		}
		c.ok(t, "publish", f, name(n), "--regions", "a,b")
		if n >= keep {
			c.ok(t, "version", "delete", name(n-keep))
		}
	}
	close(stop)
	collecting.Wait()
	for n := versions - keep; n < versions; n++ {
		f := file(n)
		if n%3 == 2 {
			f = file(n - keep)
		}
		for _, region := range []string{"a", "b"} {
			out := filepath.Join(t.TempDir(), "out")
			c.at(region).ok(t, "pull", name(n), "-o", out)
			same(t, out, f)
		}
	}
	for _, region := range []string{"a", "b"} {
		c.ok(t, "operator", "collect", "--region", region)
		if counts, all := check(t, c.user, 0, "--region", region); len(counts) > 0 {
			t.Errorf("region %s: %+v", region, all)
		}
	}
}

// The test corrupts a store and waits until the scrubber finds and repairs the damage on its own (D9). A damaged last
// replica is reported and left in place (D11).
func TestScrubRepairsDamage(t *testing.T) {
	c := startDev(t, "a,b", "--checks-period", "1s", "--checks-quick", "1s")
	dir := t.TempDir()
	s := seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one.raw"), 24, s)
	alone := image(t, filepath.Join(dir, "alone.raw"), 24, s+1)
	c.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b")
	region := func(name string) *v1.RegionCheck {
		for _, r := range read[v1.Status](t, c.user, "status").Regions {
			if r.Name == name && r.Check != nil {
				return r.Check
			}
		}
		return &v1.RegionCheck{}
	}
	eventually(t, "a first round", func() error {
		if x := region("b"); x.Rounds == 0 || x.Bad() > 0 {
			return fmt.Errorf("%+v", x)
		}
		return nil
	})
	packs := c.packs(t, "b")
	edit(t, packs[0], 100, []byte("damage"))
	if err := os.Remove(packs[1]); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the region to repair itself", func() error {
		if x := region("b"); x.Repairs == 0 || x.Bad() > 0 || x.LastBad.IsZero() {
			return fmt.Errorf("%+v", x)
		}
		return nil
	})
	c.ok(t, "wait", "g/i/1.0.0", "--through-failures")
	out := filepath.Join(dir, "out")
	c.at("b").ok(t, "pull", "g/i/1.0.0", "-o", out)
	same(t, out, one)

	had := map[string]bool{}
	for _, p := range c.packs(t, "b") {
		had[p] = true
	}
	c.at("b").ok(t, "publish", alone, "g/alone/1.0.0", "--regions", "b")
	for _, p := range c.packs(t, "b") {
		if !had[p] {
			edit(t, p, 100, []byte("damage"))
			break
		}
	}
	eventually(t, "the damaged last replica to be reported", func() error {
		if x := region("b"); x.Damaged != 1 || !strings.Contains(x.Message, "intact in no reachable store") {
			return fmt.Errorf("%+v", x)
		}
		return nil
	})
	if st := read[v1.VersionStatus](t, c.user, "status", "g/alone/1.0.0"); st.State != "Failed" {
		t.Errorf("the only copy cannot be read, but is %s", st.State)
	}
	if text := c.ok(t, "status"); !strings.Contains(text, "1 damaged") {
		t.Errorf("status says\n%s", text)
	}
	c.at("b").ok(t, "publish", alone, "g/alone/1.0.1", "--regions", "b") // follow the error's advice: upload the data again
	eventually(t, "the only copy to be mended", func() error {
		if x := region("b"); x.Bad() > 0 || x.Message != "" {
			return fmt.Errorf("%+v", x)
		}
		return nil
	})
	c.ok(t, "wait", "g/alone/1.0.0", "--through-failures", "--timeout", "1m")
	c.at("b").ok(t, "pull", "g/alone/1.0.0", "-o", out+"2")
	same(t, out+"2", alone)
}
