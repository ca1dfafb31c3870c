//go:build gray

package wan

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"
)

const smallDisk = 256 << 10

func TestSilentSourceDelaysNoOtherRelease(t *testing.T) {
	for name, fault := range map[string]struct {
		disks   int
		silence func(*cluster) error
	}{
		"stopped process": {4, func(c *cluster) error { return syscall.Kill(c.Node(south).PID(), syscall.SIGSTOP) }},
		"one silent link": {18, func(c *cluster) error { return c.Lab.Cut(east, south) }},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t)
			for i := range fault.disks {
				c.publish(south, fmt.Sprintf("g/far%d/1.0.0", i), c.random(smallDisk), south)
			}
			c.require(fault.silence(c))
			for i := range fault.disks {
				c.run(west, "version", "update", fmt.Sprintf("g/far%d/1.0.0", i), "--regions", "south,east")
			}
			c.publish(west, "g/urgent/1.0.0", c.random(smallDisk), "west,east")
			c.within(15*time.Second, "the release is in east", c.replicas(east, "g/urgent/1.0.0", 1, complete))

			c.require(syscall.Kill(c.Node(south).PID(), syscall.SIGCONT))
			c.require(c.Lab.Heal(south))
			var backlog []condition
			for i := range fault.disks {
				backlog = append(backlog, c.replicas(east, fmt.Sprintf("g/far%d/1.0.0", i), 1, complete))
			}
			c.within(setupTimeout, "the backlog follows the repair", backlog...)
		})
	}
}

func TestLinkBetweenLeaderAndRegionFails(t *testing.T) {
	c := start(t)
	good, fix := c.random(smallDisk), c.random(smallDisk)
	c.publish(west, "g/i/1.0.0", good, "west,east,south", "--wait", "all")
	c.publish(west, "g/i/1.1.0", c.random(smallDisk), "west,east,south", "--wait", "all")
	c.requireLeader(west)
	c.require(c.Lab.Cut(west, south))
	c.within(time.Minute, "south has a write, a revocation and a release",
		c.succeeds(east, "version", "revoke", "g/i/1.1.0", "--reason", "broken"),
		c.succeeds(south, "gallery", "update", "g", "--description", south),
		c.serves(south, "g/i/latest", good),
		c.succeeds(west, "publish", c.file(fix), "g/i/1.2.0", "--regions", "west,east,south", "--wait", "local"),
		c.replicas(south, "g/i/1.2.0", 1, complete),
		c.serves(south, "g/i/latest", fix))
}

func TestFirewallClosesLeadersPort(t *testing.T) {
	for _, verdict := range []string{"drop", "reject with tcp reset"} {
		t.Run(verdict, func(t *testing.T) {
			c := start(t)
			c.requireLeader(west)
			c.configureNetwork(west, "nft add table ip f; add chain ip f c {type filter hook input priority 0;}; "+
				"add rule ip f c iif != lo tcp dport 7443 "+verdict)
			c.within(time.Minute, "the other voters accept writes",
				c.succeeds(east, "gallery", "update", "g", "--description", east),
				c.succeeds(south, "gallery", "update", "g", "--description", south))
		})
	}
}

// The withdrawn version would need the link for 2 minutes.
func TestFixOvertakesWithdrawnVersion(t *testing.T) {
	for _, withdraw := range [][]string{{"version", "revoke", "--reason", "broken"}, {"version", "delete", "--yes"}} {
		t.Run(withdraw[1], func(t *testing.T) {
			c := start(t)
			c.throttle(south, east, "2mbit")
			c.publish(south, "g/i/1.0.0", c.random(16<<20), "south,east", "--data-disk", "0="+c.file(c.random(16<<20)))
			c.within(setupTimeout, "the bad version is on its way", c.replicas(east, "g/i/1.0.0", 1, hasData))
			c.run(west, append(withdraw, "g/i/1.0.0")...)
			c.publish(south, "g/i/1.0.1", c.random(smallDisk), "south,east")
			c.within(5*time.Second, "the fix arrives", c.replicas(east, "g/i/1.0.1", 1, hasData))
			c.within(15*time.Second, "the fix is complete", c.replicas(east, "g/i/1.0.1", 1, complete))
		})
	}
}

// The slow transfers need their link for 4 minutes.
func TestSlowLinkDelaysNoOtherCopy(t *testing.T) {
	c := start(t)
	c.throttle(south, east, "1mbit")
	var slow []condition
	for _, version := range []string{"g/slow1/1.0.0", "g/slow2/1.0.0"} {
		c.publish(south, version, c.random(16<<20), "south,east")
		slow = append(slow, c.replicas(east, version, 1, running))
	}
	c.within(setupTimeout, "two transfers use the slow link", slow...)
	c.publish(west, "g/i/1.0.0", c.random(smallDisk), "west,east")
	c.within(3*time.Second, "a copy over an idle link", c.replicas(east, "g/i/1.0.0", 1, complete))
	c.run(west, "version", "update", "g/i/1.0.0", "--regions", "west,east=2")
	c.within(3*time.Second, "a copy inside the region", c.replicas(east, "g/i/1.0.0", 2, complete))
	c.within(3*time.Second, "the slow transfers still run", slow...)
}

func TestSharedDataIsSentAndStoredOnce(t *testing.T) {
	const sharedSize = 16 << 20
	c := start(t)
	shared, versions := c.random(sharedSize), []string{"g/i/1.0.1", "g/i/1.0.2"}
	for _, version := range versions {
		c.publish(south, version, slices.Concat(shared, c.random(smallDisk)), south)
	}
	c.throttle(south, east, "24mbit")
	sent, stored := c.received(east, south), c.stored(east)
	for _, version := range versions {
		c.run(west, "version", "update", version, "--regions", "south,east")
	}
	c.within(setupTimeout, "both builds are in east", c.replicas(east, versions[0], 1, complete), c.replicas(east, versions[1], 1, complete))
	for what, bytes := range map[string]int64{"sent": c.received(east, south) - sent, "stored": c.stored(east) - stored} {
		ratio := float64(bytes) / (sharedSize + 2*smallDisk)
		t.Logf("%s: %.2f times the distinct data", what, ratio)
		if ratio < 1 || ratio > 1.1 {
			t.Errorf("%d bytes were %s, want 1 to 1.1 times the distinct data", bytes, what)
		}
	}
}
