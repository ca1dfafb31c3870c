package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// emptyPullOutput truncates the output of a pull without --seed. Many tests pull to one file repeatedly to show that a store
// has the data, and would otherwise verify only that file.
func emptyPullOutput(t *testing.T, args []string) {
	t.Helper()
	flag := slices.Index(args, "-o")
	if !slices.Contains(args, "pull") || slices.Contains(args, "--seed") || flag < 0 || flag == len(args)-1 {
		return
	}
	if info, err := os.Stat(args[flag+1]); err == nil && info.Mode().IsRegular() && info.Mode()&0o200 != 0 {
		if err := os.Truncate(args[flag+1], 0); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPullOverAnExistingFile(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a")
	dir := t.TempDir()
	one, _ := rebuiltImages(t)
	content, err := os.ReadFile(one)
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)/2]++
	two := filepath.Join(dir, "two.raw")
	if err := os.WriteFile(two, content, 0o600); err != nil {
		t.Fatal(err)
	}
	c.ok(t, "publish", one, "g/i/1.0.0")
	c.ok(t, "publish", two, "g/i/2.0.0")

	type summary struct {
		Data, Fetched int64
		Current       bool
	}
	out := filepath.Join(dir, "out")
	pull := func(u user, version, flags string) (s summary) {
		t.Helper()
		r := u.run(t, append([]string{"pull", version, "-o", out, "--json", "--no-sync"}, strings.Fields(flags)...)...)
		if err := json.Unmarshal([]byte(r.out), &s); err != nil || r.code != 0 {
			t.Fatalf("%s: exit %d, %v\n%s", r.name(), r.code, err, r.err)
		}
		return s
	}

	pull(c.user, "g/i/2.0.0", "")
	for _, format := range []string{"qcow2", "qcow2 --compress", "vhd", "vhd-dynamic", "vhdx", "vmdk", "raw"} {
		flags := "--format " + format
		if s := pull(c.user, "g/i/2.0.0", flags); s.Fetched > 0 || s.Current {
			t.Errorf("%s over the same disk in another format: %+v", format, s)
		}
		for _, version := range []string{"g/i/1.0.0", "g/i/2.0.0"} {
			if s := pull(c.user, version, flags); s.Fetched == 0 || s.Fetched > s.Data/2 || s.Current {
				t.Errorf("%s over another version: %+v", format, s)
			}
		}
		for _, u := range []user{c.user, c.with("XDG_CACHE_HOME=" + t.TempDir())} {
			if s := pull(u, "g/i/2.0.0", flags); s.Fetched > 0 || !s.Current {
				t.Errorf("%s over a current file: %+v", format, s)
			}
		}
	}
	if s := pull(c.user, "g/i/2.0.0", "--seed "+one); !s.Current {
		t.Errorf("with another seed: %+v", s)
	}

	_, key := keyFiles(t)
	c.fails(t, 9, []string{"not signed"}, "pull", "g/i/2.0.0", "-o", out, "--verify-key", key)
	c.ok(t, "version", "revoke", "g/i/2.0.0", "--reason", "broken")
	c.fails(t, 5, []string{"broken"}, "pull", "g/i/2.0.0", "-o", out)
	same(t, out, two)
}
