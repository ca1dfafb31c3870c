package fleet

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

func TestNoWorkWithoutHosts(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.elapse(time.Minute)
		before := c.nodes[0].views.Load()
		c.elapse(24 * time.Hour)
		if reads := c.nodes[0].views.Load() - before; reads != 0 {
			t.Errorf("the leader read the state %d times", reads)
		}
	})
}

func TestHeartbeatsStayOutOfRaft(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a").install("1.0.0")
		a.report.Images[0].ErrorTime = time.Now().In(time.FixedZone("", 3600)).Add(1234)
		a.sync(1)
		a.expect(true, "1.0.0")
		if n := c.entriesDuring(func() { run(time.Hour, a) }); n != 0 {
			t.Errorf("%d entries", n)
		}
		a.sync(2)
		last := time.Now()
		c.elapse(10 * time.Second)
		if got := c.nodes[1].LastContacts(t.Context(), []gallery.HostRef{a.host.Ref, {}}); !got[0].Equal(last) || !got[1].IsZero() {
			t.Errorf("last contacts %v, want %v and none", got, last)
		}
		if n := c.entriesDuring(func() { c.elapse(time.Hour) }); n != 1 || !a.status().Contact.Equal(last) {
			t.Errorf("going offline took %d entries: %+v", n, a.status())
		}
		a.expect(false, "1.0.0")
		a.sync(0)
		a.expect(true, "1.0.0")
	})
}

func TestChangesAreBatched(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		var agents []*agent
		for i := range 600 {
			agents = append(agents, c.addHost(fmt.Sprint("h", i)))
		}
		n := c.entriesDuring(func() {
			for _, a := range agents {
				a.install("1.0.0").sync(1)
			}
		})
		if stored := c.nodes[0].changes.Load(); n > 10 || stored != 600 {
			t.Errorf("%d entries for %d changes", n, stored)
		}
	})
}

func TestFlappingHostIsLimited(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		flapping, quiet := c.addHost("flapping"), c.addHost("quiet")
		n := c.entriesDuring(func() {
			for i := range 600 {
				flapping.install(fmt.Sprint("1.0.", i)).sync(i % 3)
				c.elapse(time.Second)
			}
		})
		if limit := uint64(changeBurst + 11*time.Minute/changeInterval); n > limit {
			t.Errorf("%d entries, want at most %d", n, limit)
		}
		quiet.install("1.0.0").sync(1)
		quiet.expect(true, "1.0.0")
		c.elapse(changeInterval)
		flapping.expect(true, "1.0.599")
	})
}

func TestOlderReportsAreIgnored(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a").install("1.0.0")
		overtaken := *a
		a.install("2.0.0").sync(1)
		for node := range c.nodes {
			overtaken.sync(node)
			a.expect(true, "2.0.0")
		}

		for _, newLeader := range []bool{false, true} {
			c.nodes[2].partitioned.Store(true)
			a.restarted("a").install("3.0.0").sync(2)
			c.elapse(time.Second)
			newest := fmt.Sprint("4.0.0-", newLeader)
			a.restarted("a").install(newest).sync(0)
			a.expect(true, newest)
			if newLeader {
				c.nodes[0].partitioned.Store(true) // so only the stored status tells the order
				c.elect(1)
			}
			c.nodes[2].partitioned.Store(false)
			a.expect(true, newest)
		}
	})
}

func TestDelayedDeliveryIsNotRecent(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		clock, err := c.nodes[0].Receive(Request{})
		c.Must(err)
		report, err := parseReport(a.install("1.0.0").report, "a")
		c.Must(err)
		delayed := Request{Tracker: clock.Tracker, Contacts: []Contact{{a.host.ID, a.host.Credential.ID, clock.Now, clock.Now, report}}}
		c.elapse(time.Minute)
		a.restarted("a").install("2.0.0").sync(1)
		a.expect(true, "2.0.0")
		for range 2 {
			_, err = c.currentLeader().Receive(delayed)
			c.Must(err)
			a.expect(true, "2.0.0")
			c.elect(1)
		}
	})
}

func TestPartitionedNode(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a").install("1.0.0")
		a.sync(2)
		a.expect(true, "1.0.0")
		c.nodes[2].partitioned.Store(true)
		for range 10 {
			if !a.install("2.0.0").sync(2).NoLeader {
				t.Error("the agent is not told")
			}
			c.elapse(40 * time.Second)
		}
		a.expect(false, "1.0.0")
		c.elapse(time.Hour)
		c.nodes[2].partitioned.Store(false)
		a.expect(false, "2.0.0")
	})
}

func TestGraceAfterLeaderChange(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		staying, leaving := c.addHost("staying"), c.addHost("leaving")
		run(time.Hour, staying, leaving)
		for _, n := range c.nodes { // a restart of all nodes
			n.stop()
		}
		c.stepDown()
		c.elapse(time.Hour)
		for i, n := range c.nodes {
			c.nodes[i] = c.newNode(n.o.Self)
		}
		if n := c.entriesDuring(func() { c.elect(1); c.elapse(2 * time.Minute) }); n != 0 {
			t.Errorf("%d entries during the grace period", n)
		}
		if n := c.entriesDuring(func() { run(10*time.Minute, staying) }); n != 1 {
			t.Errorf("%d entries, want 1", n)
		}
		staying.expect(true, "")
		leaving.expect(false, "")
	})
}

func TestNewLeaderLearnsWhatTheOldOneHadNotCommitted(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		c.stepDown()
		c.nodes[0].tracker.Store(&tracker{fleet: c.nodes[0].Fleet, id: 2, start: time.Now(),
			records: map[gallery.HostID]*record{}, touched: map[gallery.HostID]bool{}})
		a.install("1.0.0").sync(2)
		if s := a.status(); s.Online || len(c.nodes[2].contacts.pending()) > 0 {
			t.Fatalf("want a delivered report that is not committed: %+v", s)
		}
		c.elect(1)
		a.expect(true, "1.0.0")
	})
}

func TestCronRunsCauseNoEntries(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		a.report.Once = true
		a.install("1.0.0").sync(0)
		a.expect(true, "1.0.0")
		n := c.entriesDuring(func() {
			for i := range 8 {
				c.elapse(time.Hour)
				c.elect(i / 3)
				a.restarted("a").install("1.0.0").sync(i % 3)
			}
		})
		if n != 0 {
			t.Errorf("%d entries", n)
		}
		c.elapse(onceOfflineTimeout + scanInterval)
		a.expect(false, "1.0.0")
	})
}

func TestRestartAndReplacementAreNoDuplicates(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		for _, machine := range []string{"a", "a", "b", "b", "c"} {
			previous := a
			a = a.restarted(machine)
			a.sync(0)
			c.elapse(2 * time.Second)
			previous.sync(1) // it was under way
			run(2*time.Minute, a)
			if s := a.status(); s.Agent.Duplicate || s.Agent.Machine != machine {
				t.Fatalf("on machine %s: %+v", machine, s.Agent)
			}
		}
	})
}

func TestDuplicateAgents(t *testing.T) {
	for _, machine := range []string{"a", "another"} { // a clone has the same machine id
		withCluster(t, func(t *testing.T, c *cluster) {
			first := c.addHost("a").install("1.0.0")
			second := first.restarted(machine).install("2.0.0")
			run(2*time.Minute, first, second)
			if !first.sync(1).Duplicate {
				t.Fatal("the duplicate was not noticed")
			}
			if n := c.entriesDuring(func() { run(time.Hour, first, second) }); n != 0 {
				t.Errorf("%d entries", n)
			}
			c.elect(2)
			if n := c.entriesDuring(func() { run(time.Hour, first, second) }); n > 2 || !first.status().Agent.Duplicate {
				t.Errorf("%d entries after a leader change: %+v", n, first.status())
			}
			survivor := first // the one whose reports were ignored
			if first.status().Agent.Session == first.report.Session {
				survivor = second
			}
			run(5*time.Minute, survivor)
			survivor.expect(true, survivor.report.Images[0].Current)
			if survivor.sync(0).Duplicate {
				t.Error("the flag stays")
			}
		})
	}
}

func TestAFailureOfEitherDuplicateCounts(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		first := c.addHost("a").install("1.0.0")
		second := first.restarted("another").install("1.0.0")
		run(2*time.Minute, first, second)
		for _, failing := range []*agent{first, second} {
			for _, text := range []string{"no boot", ""} {
				failing.install("1.0.0").report.Images[0].Error = text
				if run(2*time.Minute, first, second); first.status().Images[0].Error != text {
					t.Errorf("got %+v, want the error %q", first.status(), text)
				}
			}
		}
	})
}

func TestDuplicateCronMachines(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		a.report.Once = true
		hours := func(n int, machines ...string) {
			for i := range n {
				for _, machine := range machines {
					a.restarted(machine).sync(i % 3)
					c.elapse(time.Hour / time.Duration(len(machines)))
				}
			}
		}
		hours(2, "a", "b")
		if n := c.entriesDuring(func() { hours(4, "a", "b") }); n != 0 || !a.status().Agent.Duplicate {
			t.Errorf("%d entries: %+v", n, a.status())
		}
		hours(4, "a")
		if s := a.status(); s.Agent.Duplicate || s.Agent.Machine != "a" {
			t.Errorf("%+v", s)
		}
	})
}

func TestReplacedCredentialDoesNotReport(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a").install("1.0.0")
		a.sync(0)
		a.expect(true, "1.0.0")
		c.nodes[2].partitioned.Store(true)
		a.install("6.6.6").sync(2)
		c.Do(&command.HostRotate{Ref: a.host.Ref, Credential: newCredential()})
		c.nodes[2].partitioned.Store(false)
		a.expect(true, "1.0.0")
	})
}

func TestNameOutsideScopeIsAFailure(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a").install("1.0.0")
		for _, follow := range []string{"other/i/latest", "g/i"} {
			a.report.Images = append(a.report.Images,
				v1.ImageReport{Follow: follow, Current: "1.0.0", Versions: []v1.HeldVersion{{Version: "1.0.0"}}})
		}
		a.sync(1)
		images := a.status().Images
		if len(images) != 3 || images[0].Error != "" || !strings.Contains(images[1].Error, "scope") || images[1].Current != "" ||
			images[1].Versions != nil || !strings.Contains(images[2].Error, "GALLERY/IMAGE/CHANNEL") {
			t.Errorf("%+v", images)
		}
		if n := c.entriesDuring(func() { run(10*time.Minute, a) }); n != 0 {
			t.Errorf("%d entries", n)
		}
	})
}

func TestQueuedRequestOfAStoppedAgentIsOlderThanItsSuccessor(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.publish(1)
		c.publish(2)
		stopped := c.addHost("a").install("0.0.1")
		stopped.sync(1)
		c.elapse(time.Minute)
		last, err := parseReport(stopped.report, "a")
		c.Must(err)
		c.elapse(time.Second)
		successor := stopped.restarted("a").install("0.0.2")
		successor.sync(2)
		c.elapse(14 * time.Second)
		c.nodes[1].contacts.add(stopped.host.ID, stopped.host.Credential.ID, last, 15*time.Second)
		successor.expect(true, "0.0.2")
	})
}
