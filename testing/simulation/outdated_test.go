package simulation

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/cluster/consensus"
	"loggia/cluster/port"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/data/catalog"
	"loggia/node/member"
	"loggia/node/recovery"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/simnet"
)

// withRelease runs a test on a cluster that has a version in all its regions. Region b must be among them.
func withRelease(t *testing.T, names []string, test func(c *cluster, e *entry)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, names...)
		c.prepare()
		var e *entry
		c.asUserIn("a", func(cl *client.Client) { e = c.publishTo(cl, 1, slices.Sorted(maps.Keys(c.regions))...) })
		<-time.After(10 * time.Second) // the voters are promoted, and the catalogs are written
		test(c, e)
	})
}

func (c *cluster) asUserIn(region string, use func(*client.Client)) {
	cl := c.client(region)
	defer cl.Close()
	use(cl)
}

// revokeIn revokes a version, and waits until the catalogs have that.
func (c *cluster) revokeIn(region string, e *entry) {
	c.t.Helper()
	c.asUserIn(region, func(cl *client.Client) {
		c.await(time.Minute, "revoke", func() error {
			_, err := cl.RevokeVersion(c.t.Context(), "g", "i", e.name, "unsafe")
			return err
		})
	})
	<-time.After(20 * time.Second)
}

func (c *cluster) createGalleries(region string, count int) {
	c.t.Helper()
	c.asUserIn(region, func(cl *client.Client) {
		for i := range count {
			c.await(time.Minute, "write in "+region, func() error {
				_, err := cl.PutGallery(c.t.Context(), v1.Gallery{Name: fmt.Sprint("extra", i)}, client.Precondition{})
				return err
			})
		}
	})
}

// snapshotDisks copies the data directories of nodes at one instant. The result puts them back once the nodes have stopped.
func (c *cluster) snapshotDisks(machines ...*machine) (revert func()) {
	synctest.Wait()
	dir := c.t.TempDir()
	for _, m := range machines {
		c.require(os.CopyFS(filepath.Join(dir, m.name), os.DirFS(m.conf.Data)))
	}
	return func() {
		for _, m := range machines {
			c.require(errors.Join(os.RemoveAll(m.conf.Data), os.CopyFS(m.conf.Data, os.DirFS(filepath.Join(dir, m.name)))))
		}
	}
}

// cloneMachine returns a stopped copy of a node with the same settings and another IP address.
func (c *cluster) cloneMachine(m *machine) *machine {
	synctest.Wait()
	c.moves++
	twin := &machine{name: fmt.Sprint("copy", c.moves), region: m.region, ip: fmt.Sprint("10.0.9.", c.moves), conf: m.conf}
	twin.host, twin.conf.Data, twin.conf.Backups = c.net.Host(twin.ip), filepath.Join(c.dir, twin.name), config.Backups{}
	c.require(os.CopyFS(twin.conf.Data, os.DirFS(m.conf.Data)))
	c.t.Cleanup(func() { c.switchOff(twin) })
	return twin
}

// switchOff stops those of some nodes that run.
func (c *cluster) switchOff(machines ...*machine) {
	for _, m := range machines {
		if m.Node != nil {
			c.powerOff(m)
		}
	}
}

// boot starts nodes, which may refuse to run.
func (c *cluster) boot(machines ...*machine) {
	for _, m := range machines {
		if err := c.tryStart(m); err != nil {
			c.note("%s does not start: %v", m.name, err)
		}
	}
}

// supervise lets time pass, and ends the process of each node that is fenced.
func (c *cluster) supervise(d time.Duration, machines ...*machine) {
	for end := time.Now().Add(d); time.Now().Before(end); <-time.After(250 * time.Millisecond) {
		for _, m := range machines {
			if m.Node != nil && m.fence() != "" {
				c.note("%s stops: %s", m.name, m.fence())
				c.powerOff(m)
			}
		}
	}
}

func (m *machine) fence() string {
	reason, _ := os.ReadFile(filepath.Join(member.Dir(m.conf.Data).Raft(), "fenced"))
	return string(reason)
}

func (c *cluster) checkFenced(reason string, machines ...*machine) {
	c.t.Helper()
	for _, m := range machines {
		if got := m.fence(); !strings.Contains(got, reason) {
			c.t.Fatalf("the fence of %s is %q, want %q", m.name, got, reason)
		}
	}
}

// checkUnharmed asserts that nodes are ready and accept writes.
func (c *cluster) checkUnharmed(machines ...*machine) {
	c.t.Helper()
	for _, m := range machines {
		if m.fence() != "" {
			c.t.Fatalf("%s is fenced: %s", m.name, m.fence())
		}
		c.ready(m)
		c.createGalleries(m.region, 1)
	}
}

func (c *cluster) checkWithholds(e *entry, regions ...string) {
	c.t.Helper()
	for _, region := range regions {
		c.asUserIn(region, func(cl *client.Client) {
			if c.same(c.t.Context(), cl, e) == nil {
				c.t.Fatalf("region %s serves the revoked version", region)
			}
		})
	}
}

// catalogIn returns the objects of a region's catalog.
func (c *cluster) catalogIn(region string) map[string]string {
	return c.objectsIn(region, catalog.Prefix)
}

func (c *cluster) objectsIn(region, prefix string) map[string]string {
	s, objects := c.regions[region].store, map[string]string{}
	c.require(s.List(c.t.Context(), prefix, "", func(i blobstore.Info) error {
		body, err := s.Get(c.t.Context(), i.Key, 0, -1)
		if err != nil {
			return err
		}
		defer body.Close()
		data, err := io.ReadAll(body)
		objects[i.Key] = string(data)
		return err
	}))
	return objects
}

func (c *cluster) checkCatalogKept(region string, before map[string]string) {
	c.t.Helper()
	if !maps.Equal(before, c.catalogIn(region)) {
		c.t.Fatalf("the catalog of region %s was overwritten", region)
	}
}

// recoverNode does what loggia operator recover --yes --hold-downloads=false does.
func (c *cluster) recoverNode(m *machine, lost ...string) error {
	survivor, err := recovery.Open(member.Dir(m.conf.Data), slog.New(slog.DiscardHandler))
	c.require(err)
	defer survivor.Close()
	plan, err := survivor.Plan(lost)
	if err == nil {
		err = survivor.CheckLeaderless(c.t.Context(), port.Network{Dial: m.host.Dial}, plan)
	}
	if err != nil {
		return err
	}
	plan.HoldDownloads = false
	return survivor.Recover(plan)
}

// recoverFenced follows the runbook for a cluster whose state is outdated.
func (c *cluster) recoverFenced() {
	c.t.Helper()
	c.switchOff(c.nodes...)
	i := slices.IndexFunc(c.nodes, func(m *machine) bool { return m.fence() != "" })
	if i < 0 {
		c.t.Fatal("no node has stopped")
	}
	c.require(c.recoverNode(c.nodes[i]))
	for _, m := range slices.Concat(c.nodes[i:], c.nodes[:i]) {
		c.start(m)
	}
	for _, m := range c.nodes {
		c.ready(m)
	}
}

// checkTakeoverLists asserts that the takeover can apply a change of each of some kinds, and lists no conflict.
func (c *cluster) checkTakeoverLists(kinds ...string) {
	c.t.Helper()
	c.asUserIn("a", func(cl *client.Client) {
		c.await(time.Minute, "list the later changes", func() error {
			list, err := cl.LaterChanges(c.t.Context())
			var got []string
			for _, change := range list.Value {
				got = append(got, change.Kind+change.Conflict)
			}
			if slices.Sort(got); err == nil && !slices.Equal(got, slices.Sorted(slices.Values(kinds))) {
				err = fmt.Errorf("got %+v, want %v", list, kinds)
			}
			return err
		})
	})
}

var soleVoter, threeVoters = []string{"a1", "b1"}, []string{"a1", "b1", "c1"}

// Only the store of region b shows the lost revocation, so the other nodes depend on the proof that b passes on. Even
// there, the pass has failed before it could write a new head.
func TestRevertedVotersStop(t *testing.T) {
	withRelease(t, threeVoters, func(c *cluster, e *entry) {
		revert := c.snapshotDisks(c.nodes...)
		for _, region := range []string{"a", "c"} {
			c.regions[region].store.Add(faults.Rule{Contains: catalog.Prefix, Err: blobstore.ErrForbidden})
		}
		c.regions["b"].store.Add(faults.Rule{Op: faults.Delete, Contains: catalog.Prefix, Err: blobstore.ErrForbidden})
		c.revokeIn("a", e)
		before := c.catalogIn("b")
		c.powerOff(c.nodes...)
		for _, r := range c.regions {
			r.store.Heal()
		}
		revert()

		c.boot(c.nodes[1])
		c.supervise(20*time.Second, c.nodes...)
		c.checkWithholds(e, "b")
		if !slices.ContainsFunc(c.statusIn("b").Problems, func(p v1.Problem) bool { return p.Check == "history" }) {
			c.t.Error("status does not show the hold")
		}
		c.boot(c.nodes[0], c.nodes[2])
		c.supervise(30*time.Second, c.nodes...)
		c.checkWithholds(e, "a", "b", "c")
		c.checkCatalogKept("b", before)

		c.recoverFenced()
		c.checkTakeoverLists(v1.LaterRevocation)
	})
}

// The catalogs are unreadable until the reverted log has passed their index.
func TestRevertIsFoundAfterTheIndexHasPassed(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		revert := c.snapshotDisks(c.nodes...)
		c.asUserIn("a", func(cl *client.Client) { c.publishTo(cl, 2, "a") })
		c.revokeIn("a", e)
		before := c.catalogIn("a")
		c.powerOff(c.nodes...)
		revert()
		for _, r := range c.regions {
			r.store.Add(faults.Rule{Err: blobstore.ErrUnavailable})
		}
		c.boot(c.nodes...)
		c.createGalleries("a", 60)
		for _, r := range c.regions {
			r.store.Heal()
		}
		c.supervise(90*time.Second, c.nodes...)
		c.checkFenced("loggia operator recover", c.nodes...)
		c.checkCatalogKept("a", before)

		c.require(consensus.LiftFence(member.Dir(c.nodes[0].conf.Data).Raft())) // the catalogs alone must show the fork
		c.require(c.recoverNode(c.nodes[0]))
		c.boot(c.nodes...)
		c.checkUnharmed(c.nodes...)
		c.checkTakeoverLists(v1.LaterRevocation, v1.LaterVersion)
	})
}

// No catalog shows the lost writes.
func TestRevertedSoleVoterSparesItsFollower(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		voter := c.nodes[0]
		revert := c.snapshotDisks(voter)
		c.createGalleries("b", 3)
		c.powerOff(voter)
		putBack := c.snapshotDisks(voter)
		for _, cut := range []bool{false, true} {
			revert()
			if cut {
				c.net.Cut(voter.ip, c.nodes[1].ip)
			}
			if c.boot(voter); cut {
				c.createGalleries("a", 20)
				c.net.HealAll()
			}
			c.supervise(40*time.Second, c.nodes...)
			c.checkFenced("state is outdated", voter)
		}
		putBack()
		c.start(voter)
		c.checkUnharmed(c.nodes...)
	})
}

func TestRevertedMajorityFollowsTheIntactVoter(t *testing.T) {
	withRelease(t, threeVoters, func(c *cluster, e *entry) {
		revert := c.snapshotDisks(c.nodes[:2]...)
		c.revokeIn("a", e)
		c.powerOff(c.nodes[:2]...)
		revert()
		c.boot(c.nodes[:2]...)
		c.supervise(30*time.Second, c.nodes...)
		c.checkUnharmed(c.nodes...)
		c.checkWithholds(e, "a", "b", "c")
	})
}

func TestLostVotersStop(t *testing.T) {
	withRelease(t, threeVoters, func(c *cluster, e *entry) {
		lost, survivor := c.nodes[:2], c.nodes[2]
		c.powerOff(survivor)
		c.createGalleries("a", 1)
		if err := c.recoverNode(survivor, "a", "b"); !errors.Is(err, gallery.ErrNotAllowed) {
			c.t.Fatalf("a recovery beside a leader: %v", err)
		}
		c.powerOff(lost...)
		<-time.After(time.Second)
		c.require(c.recoverNode(survivor, "a", "b"))
		c.start(survivor)
		c.revokeIn("c", e)
		c.partition(survivor)
		c.boot(lost...)
		c.checkServes(lost[0], e) // it has no proof
		c.createGalleries("a", 2)
		unaware := c.snapshotDisks(lost...)

		c.net.HealAll()
		c.supervise(30*time.Second, c.nodes...)
		c.checkFenced("was removed from the cluster", lost...)
		unaware()
		for _, m := range lost {
			if c.tryStart(m) == nil {
				c.t.Errorf("%s starts although it reaches the survivor", m.name)
			}
		}
		c.checkUnharmed(survivor)

		c.powerOff(survivor) // the recovery was a mistake
		for _, m := range lost {
			c.require(os.Remove(filepath.Join(m.conf.Data, "raft", "fenced")))
			c.start(m)
		}
		c.checkUnharmed(lost...)
	})
}

func TestRemovedNodesServeNothing(t *testing.T) {
	withRelease(t, []string{"a1", "b1", "c1", "d1"}, func(c *cluster, e *entry) {
		running, absent := c.nodes[2], c.nodes[3]
		ids := []gallery.NodeID{absent.ID(), running.ID()}
		c.powerOff(absent)
		for _, id := range ids {
			c.asUserIn("a", func(cl *client.Client) { c.require(cl.ForceRemoveMember(c.t.Context(), string(id))) })
			<-time.After(10 * time.Second)
		}
		c.revokeIn("a", e)
		c.checkWithholds(e, "c")
		c.powerOff(running)
		c.boot(running, absent)
		c.supervise(10*time.Second, c.nodes...)
		c.checkWithholds(e, "c", "d")
		c.checkFenced("was removed from the cluster", absent)
		c.checkUnharmed(c.nodes[:2]...)
	})
}

func TestBootedCopyStops(t *testing.T) {
	for _, names := range [][]string{soleVoter, threeVoters} {
		t.Run(fmt.Sprint(len(names)), func(t *testing.T) {
			withRelease(t, names, func(c *cluster, e *entry) {
				leader := c.nodes[0]
				for _, how := range []string{"same settings", "own address", "no hairpinning", "late network"} {
					c.note("a copy with %s", how)
					twin := c.cloneMachine(leader)
					switch how {
					case "own address":
						twin.conf.Advertise = twin.ip + ":" + apiPort
					case "no hairpinning":
						c.net.Cut(twin.ip, leader.ip)
					case "late network":
						c.net.Isolate(twin.ip)
					}
					if c.boot(twin); twin.Node != nil && how != "late network" {
						c.t.Fatalf("the copy with %s has started", how)
					}
					if how == "late network" {
						<-time.After(15 * time.Second)
						c.net.Rise(twin.ip)
						c.supervise(30*time.Second, twin)
					}
					c.checkFenced("is already running at "+leader.conf.Advertise, twin)
					c.checkUnharmed(c.nodes...)
				}
			})
		})
	}
}

// The copy reaches no node, but it writes to the original's store.
func TestCatalogOfACopyStopsNothing(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		twin := c.cloneMachine(c.nodes[0])
		c.runImage(twin, e)
		before := c.catalogIn("a")
		c.supervise(30*time.Second, c.nodes...)
		c.createGalleries("a", 20)
		c.asUserIn("a", func(cl *client.Client) { c.publishTo(cl, 2, "a") })
		c.powerOff(c.nodes[0])
		c.start(c.nodes[0])
		c.supervise(90*time.Second, c.nodes...)
		c.checkUnharmed(c.nodes...)
		c.checkCatalogKept("a", before)

		reported := func(p v1.Problem) bool { return strings.Contains(p.Detail, "another history") }
		if !slices.ContainsFunc(c.statusIn("a").Problems, reported) {
			c.t.Error("status does not name the catalog")
		}
		for key := range before { // the advice of that problem
			c.require(c.regions["a"].store.Delete(c.t.Context(), key))
		}
		<-time.After(time.Minute)
		if slices.ContainsFunc(c.statusIn("a").Problems, reported) || len(c.catalogIn("a")) <= len(before) {
			c.t.Error("the catalog was not written again")
		}
	})
}

func TestForgedOrOldStoreStopsNothing(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		old := memory.New(time.Now, 1<<40)
		for key, object := range c.objectsIn("b", "") {
			c.require(old.Put(c.t.Context(), key, []byte(object)))
		}
		c.revokeIn("a", e)
		c.powerOff(c.nodes...)
		c.regions["b"].store = faults.New(old)
		for text, object := range c.catalogIn("a") {
			if key, _ := catalog.ParseKey(text); key.Kind == catalog.KindHead {
				head, err := catalog.Decode(key, []byte(object), nil)
				c.require(err)
				for _, head.History = range []string{head.History, "", "A" + head.History} {
					key.Index += 1000
					forged, err := catalog.Encode(key, head, nil)
					c.require(errors.Join(err, c.regions["a"].store.Put(c.t.Context(), key.String(), forged)))
				}
			}
		}
		c.boot(c.nodes...)
		c.supervise(time.Minute, c.nodes...)
		c.checkUnharmed(c.nodes...)
	})
}

// A follower shares its store with a node that is ahead of it. No node reaches its own address.
func TestLagCrashesAndNATStopNothing(t *testing.T) {
	withRelease(t, nodes, func(c *cluster, e *entry) {
		for _, m := range c.nodes {
			c.net.Filter(m.ip, m.ip, simnet.Filter{DropStreams: true})
		}
		lagging := c.nodes[2]
		c.kill(lagging)
		c.revokeIn("a", e)
		c.net.Isolate(lagging.ip)
		c.start(lagging)
		c.supervise(20*time.Second, c.nodes...)
		if err := lagging.Ready(); !strings.Contains(fmt.Sprint(err), "holds downloads and writes") {
			c.t.Errorf("a node whose store has a later revocation: %v", err)
		}
		c.net.Rise(lagging.ip)
		for _, m := range c.nodes {
			c.kill(m)
			c.start(m)
			c.checkUnharmed(c.nodes...)
		}
	})
}

// The restored cluster has the address of b1. It is a drill if a1 was running at that time, and otherwise a replacement.
func TestRestoredClusterAtTheAddressOfAMember(t *testing.T) {
	for _, isDrill := range []bool{true, false} {
		t.Run(fmt.Sprint("drill=", isDrill), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDrill(t)
				c, restored := d.production, d.nodes[0]
				d.copyStore("a")
				c.powerOff(c.nodes[1])
				restored.host, restored.conf.Advertise = c.nodes[1].host, c.nodes[1].conf.Advertise
				if !isDrill {
					c.powerOff(c.nodes[0])
				}
				d.start(restored)
				c.supervise(40*time.Second, c.nodes...)
				if isDrill {
					c.checkUnharmed(c.nodes[0])
					c.powerOff(c.nodes[0])
				}
				c.start(c.nodes[0])
				c.supervise(10*time.Second, c.nodes...)
				if !isDrill {
					c.checkWithholds(d.version, "a")
					d.powerOff(restored) // the way to undo the hold
					c.powerOff(c.nodes[0])
					c.start(c.nodes[0])
				}
				c.checkServes(c.nodes[0], d.version)
			})
		})
	}
}

// The cluster starts at the last version without history marks. A follower returns with a state from before the upgrade.
func TestRollingUpgradeStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := foundWith(t, 1, func(m *machine, _ *region) { m.conf.Cluster.HoldVersion = command.FloorVersion }, nodes...)
		c.prepare()
		c.asUserIn("a", func(cl *client.Client) { c.publishTo(cl, 1, "a", "b") })
		revert := c.snapshotDisks(c.nodes[2])
		for _, m := range c.nodes {
			c.stop(m)
			m.conf.Cluster.HoldVersion = 0
			c.start(m)
			c.checkUnharmed(c.nodes...)
		}
		<-time.After(10 * time.Second)
		c.asUserIn("a", func(cl *client.Client) { c.publishTo(cl, 2, "a", "b") })
		c.stop(c.nodes[2])
		revert()
		c.start(c.nodes[2])
		c.supervise(30*time.Second, c.nodes...)
		c.checkUnharmed(c.nodes...)
		if got := c.statusIn("b").ClusterVersion; got != command.CurrentVersion {
			t.Errorf("the cluster version is %d", got)
		}
	})
}
