//go:build full

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"loggia/testing/harness/seeded"
)

// A client disappears during a publish and leaves its connections open. The same publish from another machine must
// resume without delay.
func TestResumeAfterClientDisappears(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a")
	file := image(t, filepath.Join(t.TempDir(), "raw"), 40, seeded.Seed(t))
	g, url := startGate(t, c.address("a"), 6*mib, -1)
	killed(t, g, c.with("LOGGIA_ADDRESS="+url).command("publish", file, "g/i/1.0.0"))
	c.ok(t, "publish", file, "g/i/1.0.0")
	c.ok(t, "verify", file, "g/i/1.0.0")
}

// killed starts a command, waits until the gate blocks it, and kills it.
func killed(t *testing.T, g *gate, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	select {
	case <-g.shut:
	case err := <-done:
		t.Fatalf("the command ended before it was killed: %v", err)
	case <-time.After(waitTimeout):
		t.Error("the transfer did not come to the gate")
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-done
}

// restart kills the whole development cluster with -9 and starts it again in its directory.
func restart(t *testing.T, c *cluster, dir, file string) {
	before := c.ok(t, "version", "show", "g/i/1.0.0", "--output", "json")
	c.proc.kill(t)
	c.fails(t, 8, nil, "version", "show", "g/i/1.0.0")
	env := filepath.Join(c.dir, "env2")
	c.proc = start(t, filepath.Join(c.dir, "log2"), "dev", "--regions", "a", "--data", filepath.Join(c.dir, "data"), "--env-file", env, "--port", "0")
	eventually(t, "the cluster to be back", func() error {
		if !c.proc.running() {
			return fmt.Errorf("it ended: %w", c.proc.err)
		}
		return c.source(env)
	})
	if after := c.ok(t, "version", "show", "g/i/1.0.0", "--output", "json"); after != before {
		t.Errorf("was %s\nand is %s", before, after)
	}
	out := filepath.Join(dir, "after")
	c.ok(t, "pull", "g/i/1.0.0", "-o", out)
	same(t, out, file)
}
