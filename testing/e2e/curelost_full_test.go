//go:build full

package e2e

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/harness/seeded"
)

// The cluster keeps the names of the versions of a lost region. Each command that is given their content makes them readable again.
func TestCommandsCureTheVersionsOfALostRegion(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b", "c"}, nil, quickGC)
	seed := seeded.Seed(t)
	files := map[string]string{}
	for _, name := range []string{"plain", "data", "app", "bundled", "rescued", "locked", "waiting", "secret"} {
		seed++
		files[name] = image(t, filepath.Join(t.TempDir(), name), 2, seed)
	}
	bundle := filepath.Join(t.TempDir(), "bundle")
	plain := "publish " + files["plain"] + " g/plain/1.0.0 --data-disk 2=" + files["data"]
	app := "app publish " + files["app"] + " g/agent/1.0.0 --install i --remove r"

	s.ok(t, "encryption-set", "create", "keys")
	s.ok(t, "publish", files["data"], "g/keyholder/1.0.0", "--encryption-set", "keys")
	c := s.at("c")
	c.says(t, plain, 0)
	c.says(t, app, 0)
	c.ok(t, "publish", files["secret"], "g/secret/1.0.0", "--encryption-set", "keys")
	for _, name := range []string{"bundled", "locked", "waiting"} {
		c.ok(t, "publish", files[name], "g/"+name+"/1.0.0")
	}
	c.ok(t, "publish", files["rescued"], "r/rescued/1.0.0")
	c.ok(t, "bundle", "create", "g/bundled/1.0.0", "-o", bundle)
	s.awaitText(t, "r/rescued/1.0.0", "rescue", "list", "--store", s.store("c"))
	s.says(t, "region remove c --lost", 5, "still responds", "region drain c")
	s.daemons["c"].kill(t)
	s.ok(t, "version", "update", "g/waiting/1.0.0", "--regions", "b,c")
	eventually(t, "the removal of the region", func() error {
		if r := s.run(t, "region", "remove", "c", "--lost"); r.code != 0 {
			return errors.New(r.err)
		}
		return nil
	})

	t.Run("publish", func(t *testing.T) {
		s.says(t, "publish "+files["app"]+" g/plain/1.0.0 --data-disk 2="+files["data"], 5, "different content")
		s.says(t, plain+" --regions a,b", 0, "now targets a, b", "is durable in a")
		s.at("b").pullsAs(t, "g/plain/1.0.0", files["plain"])
		if again := s.says(t, plain, 0); strings.Contains(again.err, "uploading") {
			t.Errorf("a repeat uploads again:\n%s", again.err)
		}
	})
	t.Run("through a region that the version does not target", func(t *testing.T) {
		s.says(t, "publish "+files["waiting"]+" g/waiting/1.0.0 --wait none", 0, "is durable in b")
		s.at("b").pullsAs(t, "g/waiting/1.0.0", files["waiting"])
	})
	t.Run("encrypted", func(t *testing.T) {
		s.ok(t, "publish", files["secret"], "g/secret/1.0.0")
		s.pullsAs(t, "g/secret/1.0.0", files["secret"])
		if found := holders(t, s.store("a"), sample(t, files["secret"], mib)); len(found) > 0 {
			t.Errorf("plaintext in %v", found)
		}
	})
	t.Run("app publish", func(t *testing.T) {
		s.says(t, app, 0, "is durable in a")
	})
	t.Run("bundle import", func(t *testing.T) {
		s.says(t, "bundle import "+bundle, 0, "is durable in a")
		s.pullsAs(t, "g/bundled/1.0.0", files["bundled"])
	})
	t.Run("rescue import", func(t *testing.T) {
		// The store also has an encrypted version, whose key the command lacks. That makes the import incomplete.
		for _, step := range [][2]string{{" --dry-run", "would repair"}, {"", "repaired"}} {
			r := s.run(t, strings.Fields("rescue import r --store "+s.store("c")+step[0])...)
			if !strings.Contains(r.out, step[1]) {
				t.Fatalf("no %q in:\n%s%s", step[1], r.out, r.err)
			}
		}
		s.pullsAs(t, "r/rescued/1.0.0", files["rescued"])
	})
	t.Run("a lock keeps a version from getting a region", func(t *testing.T) {
		s.ok(t, "lock", "create", "frozen", "g", "--level", "ReadOnly")
		s.says(t, "publish "+files["locked"]+" g/locked/1.0.0", 5, "frozen")
		s.ok(t, "lock", "delete", "frozen", "g")
		s.ok(t, "publish", files["locked"], "g/locked/1.0.0")
	})
	t.Run("the data outlives the discarded uploads", func(t *testing.T) {
		for _, region := range []string{"a", "b"} {
			s.ok(t, "operator", "gc", "--region", region)
			check(t, s.user, 0, "--region", region)
		}
		s.pullsAs(t, "g/plain/1.0.0", files["plain"])
		s.pullsAs(t, "g/locked/1.0.0", files["locked"])
	})
}
