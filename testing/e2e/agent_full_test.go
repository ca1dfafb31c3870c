//go:build full

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"loggia/testing/harness/clusterlab"
)

// TestAgentBehindACutLink runs an agent alone in a network namespace, in which nothing accepts connections.
func TestAgentBehindACutLink(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := clusterlab.New(t.Context(), clusterlab.Options{Loggia: loggia, Dir: dir, Regions: []string{"hq"}, Extra: []string{"shop"}, Networks: true})
	must(err)
	defer c.Close()
	run := func(args ...string) string {
		t.Helper()
		out, err := c.Run(t.Context(), nil, "hq", args...)
		must(err)
		return out
	}
	release := func(n, size int) {
		version := fmt.Sprint(n, ".0.0")
		run("publish", image(t, filepath.Join(dir, version), size, uint64(n)), "g/i/"+version)
		run("channel", "set", "g/i/stable", version)
	}
	release(1, 2)
	config := writeIn(t, dir, "host.yaml", run("host", "add", "shop", "--scope", "g")+
		"\nstate: state\nbandwidth: 8Mbit/s\nimages: [{follow: g/i/stable, directory: {path: images}}]\n")
	log, err := os.Create(filepath.Join(dir, "agent.log"))
	must(err)
	defer log.Close()
	agent := c.Lab.Command("shop", loggia, "agent", "--config", config)
	agent.Env, agent.Stderr = environment(dir, "HTTPS_PROXY=", "https_proxy="), log
	must(agent.Start())
	defer func() {
		_, _ = agent.Process.Kill(), agent.Wait()
		t.Logf("the agent's log:\n%s", loadText(t, log.Name()))
	}()
	awaitLog := func(text string) {
		t.Helper()
		within(t, 5*time.Minute, text, func() error {
			if !strings.Contains(loadText(t, log.Name()), text) {
				return errors.New("not in the log")
			}
			return nil
		})
	}
	images := filepath.Join(dir, "images")
	awaitFiles(t, images, "i-1.0.0.raw i-stable.raw>i-1.0.0.raw")
	const listening = " 0A "
	if sockets := loadText(t, fmt.Sprintf("/proc/%d/net/tcp", agent.Process.Pid)); strings.Contains(sockets, listening) {
		t.Errorf("the namespace has a listener:\n%s", sockets)
	}

	release(2, 64) // takes over 30 s, so that the cut interrupts it
	awaitLog("msg=downloading image=g/i version=2.0.0")
	must(c.Lab.Cut("hq", "shop"))
	run("version", "revoke", "g/i/1.0.0", "--reason", "backdoor")
	release(3, 2)
	release(4, 2)
	awaitLog("cannot report to the cluster")
	if target, _ := os.Readlink(filepath.Join(images, "i-stable.raw")); target != "i-1.0.0.raw" {
		t.Errorf("offline, the link leads to %q", target)
	}
	must(c.Lab.Join("hq", "shop"))
	awaitLog("reporting to the cluster again")
	run("wait", "g/i/stable", "--hosts", "--timeout", "5m")
	awaitFiles(t, images, "i-4.0.0.raw i-stable.raw>i-4.0.0.raw")
	run("verify", filepath.Join(images, "i-stable.raw"), "g/i/4.0.0")
}

// TestAgentOnAFullDisk has the state and the images on one small file system.
func TestAgentOnAFullDisk(t *testing.T) {
	t.Parallel()
	c, dir, disk := startDev(t, "a"), t.TempDir(), t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=8m"); err != nil {
		t.Fatalf("mount a tmpfs, which needs root: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	c.ok(t, "publish", image(t, filepath.Join(dir, "small"), 2, 1), "g/i/1.0.0")
	config := writeIn(t, dir, "host.yaml", c.ok(t, "host", "add", "shop", "--scope", "g")+
		fmt.Sprintf("\nstate: %s/state\nimages: [{follow: g/i/latest, directory: {path: %[1]s/images}}]\n", disk))
	once, images := []string{"agent", "--config", config, "--once"}, filepath.Join(disk, "images")
	c.ok(t, once...)
	c.ok(t, "publish", image(t, filepath.Join(dir, "large"), 24, 2), "g/i/2.0.0")
	c.fails(t, 1, []string{"no space left"}, once...)
	awaitFiles(t, images, "i-1.0.0.raw i-latest.raw>i-1.0.0.raw")

	filler := filepath.Join(disk, "filler")
	if err := os.WriteFile(filler, make([]byte, 8*mib), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	c.ok(t, "version", "revoke", "g/i/1.0.0", "--reason", "backdoor")
	c.fails(t, 1, []string{"no space left"}, once...)
	awaitFiles(t, images, "")
	c.awaitFailure(t, "shop", "no space left")
	if err := syscall.Mount("tmpfs", disk, "tmpfs", syscall.MS_REMOUNT, "size=64m"); err != nil {
		t.Fatal(err)
	}
	c.ok(t, once...)
	awaitFiles(t, images, "i-2.0.0.raw i-latest.raw>i-2.0.0.raw")
}
