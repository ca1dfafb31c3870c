package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// TestVersionLifeCycle publishes every format, replicates, pulls anywhere and deletes, on one development cluster.
func TestVersionLifeCycle(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b,c")
	dir := t.TempDir()
	s := seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one.raw"), 12, s) // its 6 MiB of noise exceed the limit for a change
	two := changed(t, one, filepath.Join(dir, "two.raw"), s+1)
	data := image(t, filepath.Join(dir, "data.raw"), 4, s+2)

	t.Run("publish raw with a data disk", func(t *testing.T) {
		c.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b=2,c", "--data-disk", "3="+data, "--sha256")
		v := read[v1.Version](t, c.user, "version", "show", "g/i/1.0.0")
		if v.State != "Completed" || v.Location != "a" || len(v.Disks) != 2 {
			t.Errorf("version is %+v", v)
		}
		if v.Disks[0].LUN != -1 || v.Disks[0].SHA256 != flat(t, one) || v.Disks[1].LUN != 3 || v.Disks[1].SHA256 != flat(t, data) {
			t.Errorf("disks are %+v", v.Disks)
		}
		st := read[v1.VersionStatus](t, c.user, "status", "g/i/1.0.0")
		if diff := cmp.Diff(map[string]string{"a": "Completed", "b": "Completed", "c": "Completed"}, states(st)); diff != "" {
			t.Error(diff)
		}
		for _, r := range st.Regions {
			want := 2
			if r.Region == "b" {
				want = 4 // two disks, two copies each
			}
			if len(r.Replicas) != want || r.Progress != 100 {
				t.Errorf("region %s has %d replicas and %d %%, want %d and 100", r.Region, len(r.Replicas), r.Progress, want)
			}
			for _, p := range r.Replicas {
				if p.Left != 0 || p.State != "Completed" || p.Store == "" {
					t.Errorf("region %s: %+v", r.Region, p)
				}
			}
		}
	})

	t.Run("pull from another region", func(t *testing.T) {
		for _, region := range []string{"b", "c"} {
			out := filepath.Join(dir, "out-"+region)
			c.at(region).ok(t, "pull", "g/i/1.0.0", "-o", out)
			same(t, out, one)
			c.at(region).ok(t, "pull", "g/i/1.0.0", "--disk", "3", "-o", out+"-data")
			same(t, out+"-data", data)
		}
		c.fails(t, 3, []string{"has no disk 5"}, "pull", "g/i/1.0.0", "--disk", "5", "-o", filepath.Join(dir, "none"))
	})

	t.Run("only changes are transferred", func(t *testing.T) {
		c.ok(t, "publish", two, "g/i/1.0.1", "--regions", "a,b,c")
		st := read[v1.VersionStatus](t, c.user, "status", "g/i/1.0.1")
		for _, r := range st.Regions {
			for _, p := range r.Replicas {
				if r.Region != "a" && p.Sent > 4*mib {
					t.Errorf("region %s was sent %d bytes for a change of 1 MiB", r.Region, p.Sent)
				}
			}
		}
		seeded := filepath.Join(dir, "seeded")
		for _, p := range []struct{ version, seed, want string }{{"g/i/1.0.1", one, two}, {"g/i/1.0.0", seeded, one}} { // the second pull reuses the file that it replaces
			r := c.at("c").run(t, "pull", p.version, "--seed", p.seed, "-o", seeded)
			if r.code != 0 || strings.Contains(r.err, " 0 B reused") || !strings.Contains(r.err, "reused") {
				t.Errorf("pull %s with the seed %s: exit %d: %s", p.version, p.seed, r.code, r.err)
			}
			same(t, seeded, p.want)
		}
	})

	t.Run("verify", func(t *testing.T) {
		root := read[v1.Version](t, c.user, "version", "show", "g/i/1.0.0").Disks[0].Root
		if got := c.ok(t, "verify", one); !strings.Contains(got, root) {
			t.Errorf("verify prints %q, want the root %s", got, root)
		}
		c.ok(t, "verify", one, "g/i/1.0.0")
		c.ok(t, "verify", data, "g/i/1.0.0", "--disk", "3")
		c.fails(t, 9, []string{"does not match g/i/1.0.0"}, "verify", two, "g/i/1.0.0")
	})

	t.Run("wait", func(t *testing.T) {
		for _, goal := range []string{"local", "1", "2", "all"} {
			c.ok(t, "wait", "g/i/1.0.0", "--for", goal)
		}
		c.fails(t, 2, []string{"--for"}, "wait", "g/i/1.0.0", "--for", "most")
		c.fails(t, 3, nil, "wait", "g/i/9.9.9")
	})

	t.Run("latest", func(t *testing.T) { latest(t, c, one) })
	t.Run("update target regions", func(t *testing.T) { retarget(t, c, one) })
	t.Run("delete", func(t *testing.T) { erase(t, c, one) })
}

// latest checks how the regional and global exclude-from-latest flags interact.
func latest(t *testing.T, c *cluster, file string) {
	publish := func(name string, more ...string) {
		c.ok(t, append([]string{"publish", file, name, "--regions", "a,b", "--base", "g/i/1.0.0"}, more...)...)
	}
	is := func(region, want string) {
		t.Helper()
		for _, u := range []struct {
			user
			args []string
		}{{c.at(region), nil}, {c.user, []string{"--region", region}}} {
			if v := read[v1.Version](t, u.user, append([]string{"version", "show", "g/latest/latest"}, u.args...)...); v.Name != want {
				t.Errorf("latest in %s is %s, want %s", region, v.Name, want)
			}
		}
	}
	publish("g/latest/1.9.0")
	publish("g/latest/1.10.0") // numeric order
	publish("g/latest/2.0.0", "--exclude-from-latest")
	is("a", "1.10.0")
	is("b", "1.10.0")
	c.ok(t, "version", "update", "g/latest/2.0.0", "--exclude-from-latest=false")
	is("b", "2.0.0")
	regional(t, c, "g", "latest", "2.0.0")
	is("a", "2.0.0")
	is("b", "1.10.0")
	out := filepath.Join(t.TempDir(), "out")
	c.at("b").ok(t, "pull", "g/latest/latest", "-o", out)
	same(t, out, file)
	c.at("c").fails(t, 3, []string{"latest"}, "version", "show", "g/latest/latest")
}

// retarget changes a version's target regions.
func retarget(t *testing.T, c *cluster, file string) {
	c.ok(t, "publish", file, "g/moves/1.0.0", "--regions", "a", "--base", "g/i/1.0.0")
	c.fails(t, 2, []string{"3 regions", "targets only 2"}, "version", "update", "g/moves/1.0.0", "--regions", "a,c=2", "--wait", "3")
	c.fails(t, 2, []string{"9 regions"}, "version", "update", "g/moves/1.0.0", "--tag", "kept=no", "--wait", "9")
	if out := c.ok(t, "version", "show", "g/moves/1.0.0", "-o", "json"); strings.Contains(out, "kept") {
		t.Errorf("an update whose goal cannot be reached took effect: %s", out)
	}
	c.fails(t, 2, []string{"--wait", "soon"}, "version", "update", "g/moves/1.0.0", "--regions", "a,c=2", "--wait", "soon")
	c.ok(t, "version", "update", "g/moves/1.0.0", "--regions", "a,c=2", "--wait", "all")
	st := read[v1.VersionStatus](t, c.user, "status", "g/moves/1.0.0")
	if diff := cmp.Diff(map[string]string{"a": "Completed", "c": "Completed"}, states(st)); diff != "" {
		t.Error(diff)
	}
	before := read[v1.Version](t, c.user, "version", "show", "g/moves/1.0.0")
	c.fails(t, 5, []string{"--allow-removal"}, "version", "update", "g/moves/1.0.0", "--regions", "a")
	if diff := cmp.Diff(before, read[v1.Version](t, c.user, "version", "show", "g/moves/1.0.0")); diff != "" {
		t.Errorf("the refused update changed the version: %s", diff)
	}
	c.fails(t, 2, []string{"--regions", "home region"}, "version", "update", "g/moves/1.0.0", "--regions", "c", "--allow-removal")
	c.ok(t, "version", "update", "g/moves/1.0.0", "--regions", "a,b", "--allow-removal", "--if-match", before.ETag)
	c.fails(t, 5, []string{"etag"}, "version", "update", "g/moves/1.0.0", "--regions", "a,c", "--if-match", before.ETag)
	c.ok(t, "wait", "g/moves/1.0.0")
	st = read[v1.VersionStatus](t, c.user, "status", "g/moves/1.0.0")
	if diff := cmp.Diff(map[string]string{"a": "Completed", "b": "Completed"}, states(st)); diff != "" {
		t.Error(diff)
	}
	out := filepath.Join(t.TempDir(), "out")
	c.at("c").fails(t, 3, []string{"region c has no complete replica"}, "pull", "g/moves/1.0.0", "-o", out)
	c.at("b").ok(t, "pull", "g/moves/1.0.0", "-o", out)
	same(t, out, file)
}

// erase deletes the resources bottom up, and checks that they disappear from every region at once.
func erase(t *testing.T, c *cluster, file string) {
	c.ok(t, "publish", file, "gone/i/1.0.0", "--regions", "a,b,c", "--base", "g/i/1.0.0")
	c.fails(t, 5, []string{"version"}, "image", "delete", "gone/i")
	c.fails(t, 5, []string{"image"}, "gallery", "delete", "gone")
	c.at("b").ok(t, "version", "delete", "gone/i/1.0.0")
	for _, region := range []string{"b", "a", "c"} {
		c.at(region).fails(t, 3, nil, "version", "show", "gone/i/1.0.0")
		c.at(region).fails(t, 3, nil, "pull", "gone/i/1.0.0", "-o", filepath.Join(t.TempDir(), "out"))
		c.at(region).fails(t, 3, nil, "status", "gone/i/1.0.0")
	}
	c.fails(t, 3, nil, "version", "delete", "gone/i/1.0.0")
	c.ok(t, "image", "delete", "gone/i")
	c.ok(t, "gallery", "delete", "gone")
	c.fails(t, 3, nil, "gallery", "show", "gone")
	// The chunks are shared with a version that still exists.
	out := filepath.Join(t.TempDir(), "out")
	c.at("c").ok(t, "pull", "g/i/1.0.0", "-o", out)
	same(t, out, file)
}
