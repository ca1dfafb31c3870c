//go:build full

package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/harness/seeded"
)

// TestResume kills the CLI during a transfer. Running the same command again resumes it.
func TestResume(t *testing.T) {
	c := startDev(t, "a")
	dir := t.TempDir()
	file := image(t, filepath.Join(dir, "raw"), 40, seeded.Seed(t))

	t.Run("publish", func(t *testing.T) {
		g, url := startGate(t, c.address("a"), 6*mib, -1)
		killed(t, g, c.with("LOGGIA_ADDRESS="+url).command("publish", file, "g/i/1.0.0"))
		g.cut()
		c.fails(t, 3, nil, "version", "show", "g/i/1.0.0")
		uploads := func() []string {
			m, err := filepath.Glob(filepath.Join(c.dir, "state", "loggia", "uploads", "*"))
			if err != nil {
				t.Fatal(err)
			}
			return m
		}
		if len(uploads()) != 1 {
			t.Errorf("the interrupted publish left %d ids, want 1", len(uploads()))
		}
		c.ok(t, "publish", file, "g/i/1.0.0")
		if len(uploads()) != 0 {
			t.Errorf("the finished publish left its id: %v", uploads())
		}
		c.ok(t, "verify", file, "g/i/1.0.0")
	})

	t.Run("pull", func(t *testing.T) {
		out := filepath.Join(dir, "out")
		g, url := startGate(t, c.address("a"), -1, 12*mib)
		killed(t, g, c.with("LOGGIA_ADDRESS="+url).command("pull", "g/i/1.0.0", "-o", out))
		if m, err := filepath.Glob(out); err != nil || len(m) != 0 {
			t.Errorf("an unfinished pull already has its name: %v, %v", m, err)
		}
		r := c.run(t, "pull", "g/i/1.0.0", "-o", out)
		r.failed(0, "resumed")
		if strings.Contains(r.err, " 0 B resumed") {
			t.Errorf("nothing of the interrupted pull was of use: %s", r.err)
		}
		same(t, out, file)
		if m, err := filepath.Glob(filepath.Join(dir, ".out.*")); err != nil || len(m) != 0 {
			t.Errorf("the finished pull left %v, %v", m, err)
		}
	})

	t.Run("pull over a damaged unfinished file", func(t *testing.T) {
		out := filepath.Join(dir, "again")
		g, url := startGate(t, c.address("a"), -1, 12*mib)
		killed(t, g, c.with("LOGGIA_ADDRESS="+url).command("pull", "g/i/1.0.0", "-o", out))
		m, err := filepath.Glob(filepath.Join(dir, ".again.*.partial"))
		if err != nil || len(m) != 1 {
			t.Fatalf("unfinished files: %v, %v", m, err)
		}
		for at := int64(0); at < 40*mib; at += mib {
			edit(t, m[0], at+1000, []byte("damage"))
		}
		c.ok(t, "pull", "g/i/1.0.0", "-o", out)
		same(t, out, file)
	})

	t.Run("the node dies while a client pulls", func(t *testing.T) { restart(t, c, dir, file) })
}
