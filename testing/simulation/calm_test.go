//go:build full

package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/fsm/command"
	"loggia/internal/deltapolicy"
	"loggia/node/data/catalog"
	"loggia/node/health"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/seeded"
	"loggia/testing/harness/simnet"
)

const (
	nodesRun      property = "no node stops"
	alarmsAreTrue property = "each problem has a cause"
	sentOnce      property = "data crosses a link once"
	fixesPass     property = "a small release waits for no unrelated data"
	workCompletes property = "ordinary work completes"
)

// calm is a cluster that meets only ordinary events, one at a time.
type calm struct {
	*sim
	alarms  *alarms
	buckets map[string]*bucket // by region

	voters []*machine        // before the current event
	leader *machine          // likewise
	away   map[*machine]bool // the nodes that the current event has stopped or disconnected

	stable []byte // the disk that every fix is based on
	today  *day
}

const (
	witnessRegion = "w"
	calmDays      = 3
	// leastBuffers is the lowest memory.buffers. It holds 2 packs, so small disks meet the limits that large ones meet elsewhere.
	leastBuffers = 32 << 20
)

// In these layouts, b2 and d2 do not vote, nor does b1 in a cluster of 2 regions. b1 and b2 share a store.
var calmLayouts = [][]string{
	{"a1", "b1"},
	{"a1", "b1", "b2"},
	{"a1", "b1", "c1"},
	{"a1", "b1", "b2", "c1"},
	{"a1", "b1", "b2", "w1"},
	{"a1", "b1", "b2", "c1", "d2"},
	{"a1", "b1", "b2", "w1", "d2"},
}

// TestCalm runs days of ordinary work and events, and asserts what must not happen. LOGGIA_SEED is the first seed, and
// LOGGIA_SEEDS the number of seeds.
func TestCalm(t *testing.T) {
	first, count := seeded.Seed(t), setting(t, "LOGGIA_SEEDS", 4)
	var started atomic.Uint64
	var lanes sync.WaitGroup
	for range 2 { // unlike t.Parallel, this lets -failfast omit the remaining seeds
		lanes.Go(func() {
			for n := started.Add(1); n <= uint64(count); n = started.Add(1) {
				seed := first + n - 1
				t.Run(fmt.Sprint(seed), func(t *testing.T) { runCalmSeed(t, seed) })
			}
		})
	}
	lanes.Wait()
}

func runCalmSeed(t *testing.T, seed uint64) {
	t.Logf("to repeat: LOGGIA_SEED=%d LOGGIA_SEEDS=1 go test -tags full -run 'TestCalm$' ./testing/simulation", seed)
	withCalm(t, seed, calmLayouts, func(c *calm) {
		events := keepIf(calmEvents, func(e event) bool { return e.applies == nil || e.applies(c) })
		order, work := c.rand.Perm(len(events)), c.rand.Perm(len(workloads))
		for i := range calmDays {
			c.runDay(workloads[work[i]], events[order[i]])
		}
		c.runStoreFaults(pick(c.sim, storeFaults))
	})
}

// withCalm runs a test in a new cluster with one of the layouts, while it watches the problems of every node.
func withCalm(t *testing.T, seed uint64, layouts [][]string, test func(*calm)) {
	synctest.Test(t, func(t *testing.T) {
		s := &sim{rand: rand.New(rand.NewPCG(seed, 3)), model: model{}, sessions: map[sessionKey]*session{}}
		c := &calm{sim: s, buckets: map[string]*bucket{}, away: map[*machine]bool{}}
		names, upgradeIsDue, smallNodes := pick(s, layouts), s.oneIn(2), s.oneIn(2)
		s.cluster = foundWith(t, seed, func(m *machine, r *region) {
			m.conf.Deltas.Mode = deltapolicy.Auto
			if smallNodes {
				m.conf.Memory.Buffers = leastBuffers
			}
			if upgradeIsDue {
				m.conf.Cluster.HoldVersion = command.CurrentVersion - 1
			}
			if m.region == witnessRegion {
				m.conf.Stores, m.conf.Witness = nil, true
			} else if c.buckets[m.region] == nil {
				c.buckets[m.region] = &bucket{Store: memory.New(time.Now, 1<<40)}
				r.store = faults.New(c.buckets[m.region])
			}
		}, names...)
		s.operator = &user{name: "operator", token: s.token}
		c.alarms = newAlarms(s.cluster)
		defer c.disconnect()
		defer c.alarms.close()
		c.note("nodes %v", names)

		c.findRoles()
		for _, m := range c.nodes {
			c.attend(m)
		}
		c.publishStable()
		test(c)
	})
}

// runDay starts a workload before or during an event, and releases a fix before, during or after it.
func (c *calm) runDay(w workload, e event) {
	c.findRoles()
	d := c.beginDay(w)
	workFirst := !c.oneIn(3)
	if workFirst {
		d.startWork()
		c.pause(2, 15)
		if c.oneIn(3) {
			d.releaseFix()
		}
	}

	end := e.begin(c)
	c.pause(5, 15)
	if c.hasQuorum() {
		d.startWork()
		c.pause(2, 15)
		c.publishSmall()
	}
	if c.hasQuorum() && !c.isAway(d.from) && !c.isAway(d.to) {
		d.releaseFix()
	}
	c.pause(1, 45)
	end()

	c.awaitQuiet()
	d.startWork()
	d.releaseFix()
	d.finish()
	c.awaitQuiet()
}

// pause lets a random number of seconds pass.
func (c *calm) pause(least, most int) {
	<-time.After(time.Duration(least*1000+c.rand.IntN((most-least)*1000+1)) * time.Millisecond)
}

// report is violate for a failure after which the run can continue. It is safe for concurrent use.
func (c *cluster) report(p property, format string, args ...any) {
	c.t.Helper()
	c.t.Errorf("violated: %s: at %v: %s", p, time.Since(c.began).Round(time.Second), fmt.Sprintf(format, args...))
}

func (c *calm) findRoles() {
	c.voters = c.awaitVoters()
	c.insist("find the leader", c.nodes[0], func(ctx context.Context, s *session) error {
		peers, err := s.RaftPeers(ctx)
		for _, p := range peers.Value {
			if p.Leader {
				c.leader = c.machineAt(p.Address)
				return nil
			}
		}
		return errUnless(err, false, peers)
	})
}

// machineAt returns the machine that advertises an address, or nil.
func (c *cluster) machineAt(address string) *machine {
	for _, m := range c.nodes {
		if m.conf.Advertise == address {
			return m
		}
	}
	return nil
}

func (c *calm) nodesOf(region string) []*machine {
	return keepIf(c.nodes, func(m *machine) bool { return m.region == region })
}

func (c *calm) isPresent(m *machine) bool { return !c.away[m] }

// isAway reports whether the current event affects any node of a region.
func (c *calm) isAway(region string) bool {
	return slices.ContainsFunc(c.nodesOf(region), func(m *machine) bool { return c.away[m] })
}

func (c *calm) hasQuorum() bool { return 2*len(keepIf(c.voters, c.isPresent)) > len(c.voters) }

// insist repeats a call of the operator at a node until it succeeds.
func (c *calm) insist(what string, m *machine, do call) {
	c.t.Helper()
	if err := c.within(writeLimit, func() error { return c.try(c.operator, m, do) }); err != nil {
		c.violate(workCompletes, "%s at %s: %v", what, m.name, err)
	}
}

// awaitQuiet waits until every node that is present is ready, and lists no problem.
func (c *calm) awaitQuiet() {
	c.t.Helper()
	c.awaitQuietExcept(func(sighting) bool { return false })
}

func (c *calm) awaitQuietExcept(isLasting func(sighting) bool) {
	c.t.Helper()
	for _, m := range keepIf(c.nodes, c.isPresent) {
		if err := c.within(aftermath, m.Ready); err != nil {
			c.violate(nodesRun, "%s is not ready: %v", m.name, err)
		}
		if err := c.within(aftermath, func() error { return c.try(c.operator, m, listsOnly(isLasting)) }); err != nil {
			c.report(alarmsAreTrue, "%s still lists problems: %v", m.name, err)
		}
	}
}

// A node restarts beside a catalog that has changed meanwhile. Raft's backoff makes it wait for up to 10 s by chance, and
// here for at least 6 s.
func TestCalmRestartBesideANewerCatalog(t *testing.T) {
	withCalm(t, 1, [][]string{{"a1", "b1", "b2"}}, func(c *calm) {
		m := c.nodes[2]
		end := c.restart(m)
		c.publishSmall()
		c.pause(30, 30)
		c.net.Filter(c.leader.ip, m.ip, dropStreams)
		end()
		c.pause(6, 6)
		c.net.Filter(c.leader.ip, m.ip, simnet.Filter{})
		c.awaitQuiet()
	})
}

// A site goes offline between the moments at which its nodes learn of a commit. Only the node that lacks it holds its requests.
func TestCalmOfflineSiteWithANewerCatalog(t *testing.T) {
	loseQuorumBesideANewerCatalog(t, func(c *calm) func() { return c.disconnectRegion("b") })
}

// The same happens if the only voter ends between those moments.
func TestCalmLostVoterAndANewerCatalog(t *testing.T) {
	loseQuorumBesideANewerCatalog(t, func(c *calm) func() { return c.interrupt(c.kill, c.leader) })
}

func loseQuorumBesideANewerCatalog(t *testing.T, begin func(*calm) (end func())) {
	withCalm(t, 1, [][]string{{"a1", "b1", "b2"}}, func(c *calm) {
		behind, ahead := c.nodes[1], c.nodes[2]
		c.beginDayOn("a", "b", func(*day) {})
		hasNoLatest := func(s sighting) bool { return s.is(health.NoLatest) }
		c.alarms.expect(hasNoLatest)
		defer c.expectAbsence([]*machine{behind})()
		c.net.Cut(c.leader.ip, behind.ip)
		c.insist("revoke", ahead, func(ctx context.Context, s *session) error {
			_, err := s.RevokeVersion(ctx, calmGallery, stableImage, stableVersion, "unsafe")
			return err
		})
		end := begin(c)
		c.pause(90, 90)
		for m, holds := range map[*machine]bool{behind: true, ahead: false} {
			err := c.try(c.operator, m, func(ctx context.Context, s *session) error {
				_, err := s.send(ctx, http.MethodGet, "https://node/pullz", nil, nil)
				return err
			})
			if holds != (err != nil) {
				t.Errorf("%s should hold its requests: %t; got %v", m.name, holds, err)
			}
		}
		c.net.HealAll()
		end()
		c.awaitQuietExcept(hasNoLatest)
	})
}

// Replicas fail while their source restarts. Afterwards most of them wait for a slot, and still have that error.
func TestCalmQueueAfterARestart(t *testing.T) {
	withCalm(t, 1, [][]string{layoutOfThree}, func(c *calm) {
		d := c.beginDay(func(d *day) {
			for range 4 {
				d.stage(d.newImage(), d.newData(5<<20))
			}
			d.update("set a limit", func(ctx context.Context, s *session) error {
				_, err := s.PutLimit(ctx, v1.LimitRequest{To: d.to, Rate: "64KiB/s"})
				return err
			})
		})
		end := c.restart(c.nodesOf(d.from)[0])
		c.pause(5, 5)
		d.startWork()
		c.pause(40, 40)
		end()
		c.pause(120, 120)
	})
}

// The only voter is also the source, and restarts during the first of several related builds. That job can report its
// failure only after the restart, so it is in its backoff when the others could start.
func TestCalmInterruptedBuildKeepsItsPlace(t *testing.T) {
	withCalm(t, 74, [][]string{{"a1", "b1"}}, func(c *calm) {
		d := c.beginDayOn("a", "b", func(d *day) {
			d.stageSuccessiveBuilds(2 * buildSize)
			d.shapeLink()
		})
		d.startWork()
		c.pause(22, 22)
		end := c.restart(c.nodes[0])
		c.pause(57, 57)
		end()
		c.pause(30, 30)
		d.finish()
	})
}

// In this seed, the frames of a backfill wait for a slow store, and hold all scratch memory of a small node.
func TestCalmUploadBesideABackfill(t *testing.T) { runCalmSeed(t, 2411821466) }

// A build that has run alone holds all scratch memory of a small node while its frames wait for a slow store.
func TestCalmFixBesideABuildThatHoldsAllMemory(t *testing.T) {
	const seedOfSmallNodes = 243536851
	withCalm(t, seedOfSmallNodes, [][]string{{"a1", "b1"}}, func(c *calm) {
		d := c.beginDayOn("a", "b", func(d *day) {
			d.stage(d.newImage(), d.newData(2*buildSize))
			d.slowStore()
		})
		d.startWork()
		c.pause(5, 5)
		d.releaseFix()
		d.finish()
	})
}

// Only a measurement shows that the fix is much smaller than the builds. It may go to the node that has just become unreachable.
func TestCalmFixBesideASilentSource(t *testing.T) {
	for silent := range 2 {
		t.Run(fmt.Sprint(silent), func(t *testing.T) {
			withCalm(t, 1, [][]string{{"a1", "b1", "b2", "w1", "d2"}}, func(c *calm) {
				d := c.beginDayOn("b", "d", func(d *day) {
					for range 2 {
						d.stage(d.newImage(), d.newData(buildSize/3))
					}
					d.limitLink()
				})
				d.startWork()
				c.pause(10, 10)
				c.net.Cut(c.nodesOf("b")[silent].ip, c.nodesOf("d")[0].ip)
				d.releaseFix()
				c.net.HealAll()
				d.finish()
			})
		})
	}
}

// A recovery is no ordinary event, but the start of the second survivor is. The leader needs a moment to reach that node,
// which meanwhile reads the catalog that the leader has written to their store.
func TestCalmLateSurvivor(t *testing.T) {
	withCalm(t, 1, [][]string{{"a1", "b1", "b2"}}, func(c *calm) {
		lost, first, late := c.nodes[0], c.nodes[1], c.nodes[2]
		c.pause(20, 20) // the catalogs are written
		c.findRoles()
		c.takeAway(c.stop, lost, first, late)
		c.require(c.recoverNode(first, lost.region))

		c.alarms.forgetCauses()
		isLasting := func(s sighting) bool {
			return s.is(health.GCOff, health.ExpiryHeld) || s.is(health.StoreDown) && s.Store == "a/main"
		}
		c.alarms.expect(isLasting)
		endAbsence := c.alarms.expect(func(s sighting) bool {
			// The late node knows the old cluster, and cannot open the store that the recovered one has taken over.
			return s.is(health.NoLeader, health.NodeDown, health.StoreDown, health.StoreUnopened, health.DataUnreadable)
		})
		c.bringBack(first)
		c.pause(30, 30)

		c.net.Cut(first.ip, late.ip)
		c.bringBack(late)
		c.pause(3, 3)
		c.net.HealAll()
		endAbsence()
		c.pause(90, 90)
		c.awaitQuietExcept(isLasting)
		c.checkRecordsRevocation(late, first)
	})
}

// checkRecordsRevocation requires that a node updates its store's catalog if the store's other node cannot.
func (c *calm) checkRecordsRevocation(m, other *machine) {
	c.alarms.expect(func(s sighting) bool { return s.is(health.CatalogBehind, health.NoLatest) })
	other.life.Add(faults.Rule{Op: faults.Put, Contains: catalog.Prefix, Err: blobstore.ErrForbidden})
	before := c.catalogIn(m.region)
	c.insist("revoke", m, func(ctx context.Context, s *session) error {
		_, err := s.RevokeVersion(ctx, calmGallery, stableImage, stableVersion, "unsafe")
		return err
	})
	err := c.within(time.Minute, func() error {
		for key := range c.catalogIn(m.region) {
			if parsed, _ := catalog.ParseKey(key); before[key] == "" && parsed.Kind == catalog.KindVersion {
				return nil
			}
		}
		return errors.New("the catalog has no new entry for the version")
	})
	if err != nil {
		c.violate(workCompletes, "%s: %v", m.name, err)
	}
}
