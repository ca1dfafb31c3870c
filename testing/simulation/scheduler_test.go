package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore/memory"
	"loggia/gallery"
	"loggia/internal/deltapolicy"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/seeded"
)

// withoutSpareMemory runs a test on nodes whose transfers must share the default pools. Region b is the target.
func withoutSpareMemory(t *testing.T, names []string, test func(c *deltaCluster)) {
	seed := seeded.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		noDeltas := func(m *machine, _ *region) { m.conf.Deltas.Mode = deltapolicy.Never }
		c := &deltaCluster{cluster: foundWith(t, seed, noDeltas, names...), rand: rand.New(rand.NewPCG(seed, 1))}
		for _, m := range c.nodes {
			m.SetSpareMemory(0)
		}
		c.prepare()
		c.cl = c.client("a")
		defer c.cl.Close()
		test(c)
	})
}

func (c *deltaCluster) smallDisk() []byte { return c.newDisk(1)[:64<<10] }

func (c *deltaCluster) slowLinkToB(from string) {
	_, err := c.cl.PutLimit(c.t.Context(), v1.LimitRequest{From: from, To: "b", Rate: "64KiB/s"})
	c.check(err)
}

// backfillB adds region b to a version, which does not become its latest.
func (c *deltaCluster) backfillB(e *entry) *entry {
	v, err := c.cl.Version(c.t.Context(), "g", "i", e.name, "")
	c.check(err)
	v.ExcludeFromLatest = true
	v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: "b"})
	_, err = c.cl.PutVersion(c.t.Context(), v, client.Precondition{})
	c.check(err)
	e.targets = append(e.targets, "b")
	return e
}

// sendTwoDisksToB creates a version that fills both slots of a slow link for a minute.
func (c *deltaCluster) sendTwoDisksToB(from string) *entry {
	v := v1.Version{Gallery: "g", Image: "i", Name: "0.0.1", Location: from, TargetRegions: []v1.TargetRegion{{Name: from}, {Name: "b"}}}
	for _, lun := range []int{gallery.LUNOS, 0} {
		single, err := c.cl.Version(c.t.Context(), "g", "i", c.begin(c.newDisk(2), from).name, "")
		c.check(err)
		defer func() { c.check(c.cl.DeleteVersion(c.t.Context(), "g", "i", single.Name, client.Precondition{})) }()
		v.Disks = append(v.Disks, v1.Disk{LUN: lun, Disk: single.Disks[0].Disk})
	}
	_, err := c.cl.PutVersion(c.t.Context(), v, client.Precondition{})
	c.check(err)
	return &entry{name: v.Name}
}

// awaitWait waits until region a shows why a replica waits in region b.
func (c *deltaCluster) awaitWait(limit time.Duration, e *entry, note string) {
	c.t.Helper()
	c.await(limit, "the reason for the wait", func() error {
		if r := c.replica(e, "b"); r.ETANote != note || r.ETA != 0 || r.Node != "" {
			return fmt.Errorf("want %q: %+v", note, r)
		}
		return nil
	})
}

func TestSchedulerPassesASilentSource(t *testing.T) {
	withoutSpareMemory(t, []string{"a1", "b1", "c1"}, func(c *deltaCluster) {
		var far []*entry
		for range 18 {
			far = append(far, c.begin(c.smallDisk(), "c"))
		}
		c.net.Cut(c.nodes[1].ip, c.nodes[2].ip)
		for _, e := range far {
			c.backfillB(e)
		}
		for range 4 { // before and after the jobs stall
			c.awaitReplica(5*time.Second, c.begin(c.smallDisk(), "a", "b"), "b", "Completed", "")
			<-time.After(8 * time.Second)
		}
		c.net.HealAll()
		for _, e := range far {
			c.awaitReplica(time.Minute, e, "b", "Completed", "")
		}
	})
}

func TestSchedulerPassesAFrozenSourceStore(t *testing.T) {
	withoutSpareMemory(t, []string{"a1", "b1", "c1"}, func(c *deltaCluster) {
		e := c.publish(c.smallDisk(), "a", "c")
		c.regions["c"].store.Add(faults.Rule{Op: faults.Get, Delay: 5 * time.Minute})
		defer c.regions["c"].store.Heal()
		c.awaitReplica(15*time.Second, c.backfillB(e), "b", "Completed", "")
	})
}

func TestSchedulerPassesASlowLink(t *testing.T) {
	withoutSpareMemory(t, []string{"a1", "b1", "c1"}, func(c *deltaCluster) {
		c.slowLinkToB("c")
		third := c.begin(c.smallDisk(), "c")
		c.sendTwoDisksToB("c")
		c.backfillB(third)
		<-time.After(20 * time.Second)
		c.awaitReplica(3*time.Second, c.begin(c.smallDisk(), "a", "b"), "b", "Completed", "")
		c.awaitWait(0, third, "behind 2 transfers from c")
		c.finish(third)
	})
}

func TestSchedulerLetsAFixOvertakeAWithdrawnVersion(t *testing.T) {
	withoutSpareMemory(t, []string{"a1", "b1"}, func(c *deltaCluster) {
		_, err := c.cl.PutGallery(c.t.Context(), v1.Gallery{Name: "g", Location: "a", SoftDelete: new(true)}, client.Precondition{})
		c.check(err)
		c.slowLinkToB("a")
		revoked, deleted := c.sendTwoDisksToB("a"), c.backfillB(c.begin(c.newDisk(2), "a"))
		<-time.After(40 * time.Second)
		_, err = c.cl.RevokeVersion(c.t.Context(), "g", "i", revoked.name, "broken")
		c.check(err)
		c.awaitReplica(3*time.Second, deleted, "b", "Replicating", "")
		c.check(c.cl.DeleteVersion(c.t.Context(), "g", "i", deleted.name, client.Precondition{}))

		fix := c.begin(c.newDisk(1), "a", "b")
		c.awaitWait(3*time.Second, revoked, "revoked or deleted, so other transfers go first")
		c.awaitReplica(20*time.Second, fix, "b", "Completed", "") // it needs the whole link for 16.5 s
		c.awaitReplica(2*time.Minute, revoked, "b", "Completed", "")
		if r := c.replica(revoked, "b"); r.Have == 0 {
			c.t.Errorf("the interrupted transfer lost its data: %+v", r)
		}
	})
}

func TestSchedulerSendsSharedDataOnce(t *testing.T) {
	for _, names := range [][]string{{"a1", "b1"}, {"a1", "b1", "b2"}} {
		withoutSpareMemory(t, names, func(c *deltaCluster) {
			c.slowLinkToB("a")
			shared := c.newDisk(2)
			first, second := c.begin(slices.Concat(shared, c.smallDisk()), "a"), c.begin(slices.Concat(shared, c.smallDisk()), "a")
			c.backfillB(first)
			c.awaitWait(5*time.Second, c.backfillB(second), "after another build that shares its data")
			c.awaitReplica(time.Minute, second, "b", "Completed", "")
			// Its own data may have come with the first build, in a frame that also holds shared chunks.
			c.wantSent("the second build", second, "b", 0, 13)

			cl := c.client("b")
			defer cl.Close()
			<-time.After(time.Second) // until b has applied the completion
			c.kill(c.nodes[0])
			c.await(time.Minute, "a pull without the source", func() error { return c.same(c.t.Context(), cl, second) })
		})
	}
}

// putVersion gives the disk of a version in region a another name, which also targets region b.
func (c *deltaCluster) putVersion(name string, of *entry, target v1.TargetRegion) *entry {
	v, err := c.cl.Version(c.t.Context(), "g", "i", of.name, "")
	c.check(err)
	_, err = c.cl.PutVersion(c.t.Context(), v1.Version{Gallery: "g", Image: "i", Name: name, Location: "a",
		TargetRegions: []v1.TargetRegion{{Name: "a"}, target}, Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: v.Disks[0].Disk}}}, client.Precondition{})
	c.check(err)
	return &entry{name: name, targets: []string{"a", target.Name}, disk: of.disk}
}

func TestSchedulerLetsASmallFixPassUnrelatedBytes(t *testing.T) {
	for name, occupy := range map[string]func(c *deltaCluster){
		"a build of the image": func(c *deltaCluster) { c.backfillB(c.begin(c.newDisk(3), "a")) },
		"a newer release":      func(c *deltaCluster) { c.putVersion("2.0.0", c.begin(c.newDisk(3), "a"), v1.TargetRegion{Name: "b"}) },
		"both slots":           func(c *deltaCluster) { c.sendTwoDisksToB("a") },
		"all memory": func(c *deltaCluster) {
			c.slowLinkToB("c")
			for _, from := range []string{"a", "a", "c", "c"} {
				c.backfillB(c.begin(c.newDisk(3), from))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withoutSpareMemory(t, []string{"a1", "b1", "c1"}, func(c *deltaCluster) {
				base := c.newDisk(2)
				c.publish(base, "a", "b")
				c.slowLinkToB("a")
				occupy(c)
				<-time.After(5 * time.Second)
				fix := c.begin(slices.Concat(base, c.smallDisk(), c.smallDisk()), "a", "b")
				c.awaitReplica(20*time.Second, fix, "b", "Completed", "") // the others need 48 s or more
			})
		})
	}
}

func TestSchedulerLetsAFixPassThatNoAliasNames(t *testing.T) {
	withoutSpareMemory(t, []string{"a1", "b1"}, func(c *deltaCluster) {
		base := c.newDisk(2)
		c.publish(base, "a", "b")
		c.slowLinkToB("a")
		c.sendTwoDisksToB("a")
		<-time.After(5 * time.Second)
		fix := c.backfillB(c.begin(slices.Concat(base, c.smallDisk()), "a"))
		c.awaitReplica(20*time.Second, fix, "b", "Completed", "") // the others need 60 s
	})
}

func TestSchedulerSendsALongBackfillOnce(t *testing.T) {
	withoutSpareMemory(t, []string{"a1", "b1"}, func(c *deltaCluster) {
		shared := c.newDisk(1)
		var builds []*entry
		for range 8 { // more than it measures at a time
			builds = append(builds, c.begin(slices.Concat(shared, c.smallDisk()), "a"))
		}
		c.slowLinkToB("a")
		for _, e := range builds {
			c.backfillB(e)
		}
		var sent int64
		for _, e := range builds {
			c.awaitReplica(2*time.Minute, e, "b", "Completed", "")
			sent += c.replica(e, "b").Sent
		}
		if sent > 2<<20 {
			c.t.Errorf("%d bytes were sent for 1.5 MiB of distinct data", sent)
		}
	})
}

func TestSchedulerWaitsForASlowStore(t *testing.T) {
	withoutSpareMemory(t, []string{"a1", "b1"}, func(c *deltaCluster) {
		var builds []*entry
		for range 6 {
			builds = append(builds, c.begin(c.smallDisk(), "a"))
		}
		c.regions["b"].store.Add(faults.Rule{Op: faults.Put, Contains: "/p/", Delay: 50 * time.Second})
		for _, e := range builds {
			c.backfillB(e)
		}
		<-time.After(30 * time.Second)
		if r := c.replica(builds[0], "b"); r.Step != "waiting for a store" || r.ETANote != "limited by the target store" {
			c.t.Errorf("a transfer that writes: %+v", r)
		}
		if r := c.replica(builds[5], "b"); !strings.HasSuffix(r.ETANote, "limited by the target store") {
			c.t.Errorf("one behind it: %+v", r)
		}

		// A transfer that is interrupted still saves its data.
		_, err := c.cl.RevokeVersion(c.t.Context(), "g", "i", builds[0].name, "broken")
		c.check(err)
		for _, e := range builds {
			c.awaitReplica(10*time.Minute, e, "b", "Completed", "")
			if r := c.replica(e, "b"); r.Attempts != 1 && r.Sent > 0 {
				c.t.Errorf("the data of %s was sent again: %+v", e.name, r)
			}
		}
	})
}

func TestSchedulerKeepsDataWhenTheSourceFails(t *testing.T) {
	withoutSpareMemory(t, []string{"b1", "c1", "a1"}, func(c *deltaCluster) {
		c.slowLinkToB("c")
		e := c.backfillB(c.begin(c.newDisk(4), "c"))
		<-time.After(50 * time.Second)
		received := c.replica(e, "b").Sent
		c.kill(c.nodes[1])
		<-time.After(2 * time.Minute)
		c.start(c.nodes[1])
		c.awaitReplica(5*time.Minute, e, "b", "Completed", "")
		if r := c.replica(e, "b"); received == 0 || r.Attempts < 2 || r.Have < received {
			c.t.Errorf("%d bytes had arrived: %+v", received, r)
		}
	})
}

func TestSchedulerPassesAStoreThatHangs(t *testing.T) {
	for name, rule := range map[string]faults.Rule{
		"all writes": {Op: faults.Put, Delay: 24 * time.Hour},
		"only packs": {Op: faults.Put, Contains: "/p/", Delay: 24 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			withoutSpareMemory(t, []string{"a1", "b1"}, func(c *deltaCluster) {
				m := c.nodes[1]
				c.stop(m)
				second := m.conf.Stores[0]
				second.Name, second.Path = "second", "/second"
				m.conf.Stores, c.regions["b"].second = append(m.conf.Stores, second), memory.New(time.Now, 1<<40)
				c.start(m)
				c.ready(m)
				m.SetSpareMemory(0)
				c.publish(c.smallDisk(), "a", "b")
				c.regions["b"].store.Add(rule)
				defer c.regions["b"].store.Heal()
				var versions []*entry
				for n := range 4 { // each gets a replica in both stores
					version := c.putVersion(fmt.Sprint("2.0.", n), c.begin(c.smallDisk(), "a"), v1.TargetRegion{Name: "b", ReplicaCount: 2})
					versions = append(versions, version)
				}
				c.await(3*time.Minute, "a replica of each version", func() error {
					for _, e := range versions {
						s, err := c.cl.VersionStatus(c.t.Context(), "g", "i", e.name)
						c.check(err)
						if !slices.ContainsFunc(s.Regions[1].Replicas, func(r v1.Replica) bool { return r.State == "Completed" }) {
							return fmt.Errorf("%s: %+v", e.name, s.Regions[1])
						}
					}
					return nil
				})
			})
		})
	}
}
