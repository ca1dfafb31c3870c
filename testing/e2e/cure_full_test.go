//go:build full

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/harness/seeded"
)

func TestPublishingAgainCuresADamagedVersion(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b"}, nil, quickGC)
	dir, seed := t.TempDir(), seeded.Seed(t)
	newDisk := func() string {
		seed++
		return image(t, filepath.Join(t.TempDir(), "disk"), 4, seed)
	}
	// cures damages every pack that a command writes in region a, and then runs the command that must repair them.
	cures := func(t *testing.T, create []string, repair func()) {
		before, _ := objects(t, s.store("a"))
		s.ok(t, create...)
		after, _ := objects(t, s.store("a"))
		for path := range after {
			if _, old := before[path]; !old && (strings.Contains(path, "/p/") || strings.Contains(path, "/m/")) {
				edit(t, path, 20, []byte("damage"))
			}
		}
		check(t, s.user, 9, "--region", "a")
		repair()
		check(t, s.user, 0, "--region", "a")
	}
	repeated := func(t *testing.T, args ...string) {
		cures(t, args, func() { s.says(t, strings.Join(args, " "), 0, "is damaged") })
	}

	t.Run("a data disk, and then garbage collection", func(t *testing.T) {
		disk := newDisk()
		repeated(t, "publish", disk, "g/plain/1.0.0", "--data-disk", "2="+newDisk())
		s.ok(t, "operator", "gc", "--region", "a")
		s.pullsAs(t, "g/plain/1.0.0", disk)
		if copies := holders(t, s.store("a"), sample(t, disk, mib)); len(copies) != 1 {
			t.Errorf("the data is in %v, want one pack", copies)
		}
	})
	t.Run("encrypted, although the flag is omitted", func(t *testing.T) {
		disk := newDisk()
		s.ok(t, "encryption-set", "create", "keys")
		cures(t, []string{"publish", disk, "g/secret/1.0.0", "--encryption-set", "keys"}, func() {
			s.ok(t, "publish", disk, "g/secret/1.0.0")
		})
		s.pullsAs(t, "g/secret/1.0.0", disk)
		if plain := holders(t, s.store("a"), sample(t, disk, mib)); len(plain) > 0 {
			t.Errorf("plaintext in %v", plain)
		}
	})
	t.Run("an application", func(t *testing.T) {
		repeated(t, "app", "publish", newDisk(), "g/agent/1.0.0", "--install", "i", "--remove", "r")
	})
	t.Run("from a bundle", func(t *testing.T) {
		disk, bundle := newDisk(), filepath.Join(dir, "bundle")
		s.at("b").ok(t, "publish", disk, "g/source/1.0.0")
		s.at("b").ok(t, "bundle", "create", "g/source/1.0.0", "-o", bundle)
		s.ok(t, "version", "delete", "g/source/1.0.0")
		s.ok(t, "operator", "gc", "--region", "b")
		repeated(t, "bundle", "import", bundle, "g/bundled/1.0.0")
		s.pullsAs(t, "g/bundled/1.0.0", disk)
	})
	t.Run("from a copy of the store", func(t *testing.T) {
		disk, offsite := newDisk(), filepath.Join(dir, "offsite")
		s.ok(t, "publish", disk, "r/rescued/1.0.0")
		s.awaitText(t, "r/rescued/1.0.0", "rescue", "list", "--store", s.store("a"))
		if err := os.CopyFS(offsite, os.DirFS(filepath.Join(s.store("a"), "objects"))); err != nil {
			t.Fatal(err)
		}
		corrupt(t, s.store("a"), sample(t, disk, mib))
		check(t, s.user, 9, "--region", "a")
		// The store also has an encrypted version, whose key the command lacks. That makes the import incomplete.
		if r := s.run(t, "rescue", "import", "r", "--store", offsite); !strings.Contains(r.out, "repaired") {
			t.Errorf("exit code %d:\n%s%s", r.code, r.out, r.err)
		}
		s.pullsAs(t, "r/rescued/1.0.0", disk)
	})
	t.Run("through another region, under a lock", func(t *testing.T) {
		disk := newDisk()
		s.ok(t, "publish", disk, "g/locked/1.0.0")
		s.ok(t, "lock", "create", "frozen", "-g", "default", "--level", "ReadOnly")
		corrupt(t, s.store("a"), sample(t, disk, mib))
		check(t, s.user, 9, "--region", "a")
		s.at("b").ok(t, "publish", disk, "g/locked/1.0.0")
		s.pullsAs(t, "g/locked/1.0.0", disk)
	})
}
