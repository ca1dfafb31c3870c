package simulation

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore/memory"
	"loggia/gallery"
	"loggia/node/health"
	"loggia/node/member"
	"loggia/node/recovery"
	"loggia/testing/harness/faults"
)

// withSite has three voters, and a non-voter in region d.
var withSite = []string{"a1", "b1", "c1", "d1"}

// partition cuts the links between some nodes and all others.
func (c *cluster) partition(side ...*machine) {
	for _, m := range side {
		for _, other := range c.nodes {
			if !slices.Contains(side, other) {
				c.net.Cut(m.ip, other.ip)
			}
		}
	}
}

// forceRecovery does what loggia operator recover --yes --force --hold-downloads=false does.
func (c *cluster) forceRecovery(m *machine, lost ...string) {
	survivor, err := recovery.Open(member.Dir(m.conf.Data), slog.New(slog.DiscardHandler))
	c.require(err)
	plan, err := survivor.Plan(lost)
	c.require(err)
	plan.HoldDownloads = false
	c.require(errors.Join(survivor.Recover(plan), survivor.Close()))
}

// recoverOffline recovers a node that reaches no other, a while after it has lost its links.
func (c *cluster) recoverOffline(m *machine, lost ...string) {
	c.partition(m)
	<-time.After(20 * time.Second)
	c.powerOff(m)
	c.require(c.recoverNode(m, lost...))
	c.start(m)
	c.ready(m)
}

func (c *cluster) restartAll(machines ...*machine) {
	c.powerOff(machines...)
	<-time.After(20 * time.Second)
	for _, m := range machines {
		c.start(m)
	}
}

func (c *cluster) problemOfKind(region string, kind *health.Kind) *v1.Problem {
	problems := c.statusIn(region).Problems
	if i := slices.IndexFunc(problems, func(p v1.Problem) bool { return p.Code == kind.Code }); i >= 0 {
		return &problems[i]
	}
	return nil
}

func (c *cluster) checkReports(kind *health.Kind, text string, regions ...string) {
	c.t.Helper()
	for _, region := range regions {
		p := c.problemOfKind(region, kind)
		if p == nil || !strings.Contains(p.Detail, text) {
			c.t.Fatalf("region %s reports %+v, want %s with %q", region, p, kind.Code, text)
		}
		c.note("region %s: %s. %s", region, p.Detail, p.Advice)
	}
}

// checkAdvisesRecovery checks whether a split's advice has a second recovery, which must not release revoked versions.
func (c *cluster) checkAdvisesRecovery(want bool, regions ...string) {
	c.t.Helper()
	for _, region := range regions {
		advice := c.problemOfKind(region, health.SplitCluster).Advice
		if strings.Contains(advice, "operator recover") != want || strings.Contains(advice, "--hold-downloads") != want {
			c.t.Fatalf("region %s advises: %s", region, advice)
		}
	}
}

func (c *cluster) checkDoesNotReport(kind *health.Kind, regions ...string) {
	c.t.Helper()
	for _, region := range regions {
		if p := c.problemOfKind(region, kind); p != nil {
			c.t.Fatalf("region %s reports %+v", region, p)
		}
	}
}

func (c *cluster) checkHolds(m *machine, reason string) {
	c.t.Helper()
	if m.Node == nil {
		c.t.Fatalf("%s has stopped: %s", m.name, m.fence())
	}
	if err := m.Ready(); !strings.Contains(fmt.Sprint(err), reason) {
		c.t.Fatalf("the readiness of %s is %v, want %q", m.name, err, reason)
	}
}

// The voters are idle during the recovery, and restart before they hear of it. The operator keeps the original.
func TestRecoveredNonVoterHolds(t *testing.T) {
	withRelease(t, withSite, func(c *cluster, e *entry) {
		voters, site := c.nodes[:3], c.nodes[3]
		id := site.ID()
		c.recoverOffline(site, "a", "b", "c")
		c.createGalleries("d", 2)
		c.restartAll(voters...)
		c.net.HealAll()
		c.supervise(40*time.Second, c.nodes...)
		c.checkReports(health.SplitCluster, "original has: none. Changes that only the recovered one has: 2 ", "a", "d")
		c.checkHolds(site, "recovered from a non-voter")
		c.asUserIn("d", func(cl *client.Client) {
			page, err := cl.Activity(c.t.Context(), v1.ActivityQuery{})
			if err != nil || !strings.Contains(fmt.Sprint(page), "extra1") {
				c.t.Fatalf("the held site does not list its own changes: %v, %v", page, err)
			}
		})
		c.checkAdvisesRecovery(true, "a", "d")
		c.revokeIn("a", e)
		c.checkReports(health.SplitCluster, "original has: 1 (latest: Microsoft.Compute/galleries/images/versions/revoke", "b", "d")

		c.partition(site)
		c.restartAll(c.nodes...)
		c.supervise(40*time.Second, c.nodes...)
		c.checkWithholds(e, "d")
		c.net.HealAll()
		c.supervise(20*time.Second, c.nodes...)
		c.checkUnharmed(voters...)

		c.powerOff(site)
		c.require(os.RemoveAll(site.conf.Data))
		c.regions["d"].store = faults.New(memory.New(time.Now, 1<<40))
		c.asUserIn("a", func(cl *client.Client) {
			c.require(cl.ForceRemoveMember(c.t.Context(), string(id)))
			token, err := cl.JoinToken(c.t.Context(), v1.JoinTokenRequest{Region: "d", Seat: "standby", TTL: "1h"})
			c.require(err)
			site.conf.Cluster.Token = token.Token
		})
		site.conf.Stores[0].Name = "new"
		c.start(site)
		c.supervise(70*time.Second, c.nodes...)
		c.checkUnharmed(c.nodes...)
		c.checkDoesNotReport(health.SplitCluster, "a", "d")
	})
}

// The operator keeps the recovered site, and has repeated the first command by mistake.
func TestSecondRecoveryEndsTheHold(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		voter, site := c.nodes[0], c.nodes[1]
		c.recoverOffline(site, "a")
		c.recoverOffline(site)
		c.net.HealAll()
		c.supervise(30*time.Second, c.nodes...)
		c.checkHolds(site, "recovered from a non-voter")

		c.powerOff(site)
		if err := c.recoverNode(site); !errors.Is(err, gallery.ErrNotAllowed) {
			c.t.Fatalf("a recovery beside the original: %v", err)
		}
		c.powerOff(voter)
		<-time.After(time.Second)
		c.require(c.recoverNode(site))
		c.start(site)
		c.checkServes(site, e)
		c.boot(voter)
		c.supervise(30*time.Second, c.nodes...)
		c.checkFenced("was removed from the cluster", voter)
		c.checkUnharmed(site)
		c.checkDoesNotReport(health.SplitCluster, "b")
	})
}

func TestRecoveredVoterBesideARunningQuorum(t *testing.T) {
	for _, change := range []string{"none", "before the recovery", "after the recovery"} {
		t.Run(change, func(t *testing.T) {
			withRelease(t, threeVoters, func(c *cluster, e *entry) {
				quorum, recovered := c.nodes[:2], c.nodes[2]
				if c.partition(recovered); change == "before the recovery" {
					c.revokeIn("a", e)
				}
				if c.recoverOffline(recovered, "a", "b"); change == "after the recovery" {
					c.revokeIn("a", e)
					c.restartAll(c.nodes...)
				}
				c.net.HealAll()
				c.supervise(50*time.Second, c.nodes...)
				if change == "none" {
					c.checkFenced("was removed from the cluster", quorum...)
					c.checkUnharmed(recovered)
					return
				}
				c.checkReports(health.SplitCluster, "versions/revoke", "a", "b", "c")
				c.checkAdvisesRecovery(false, "a", "c")
				c.checkUnharmed(c.nodes...)
				c.checkWithholds(e, "a", "b")
			})
		})
	}
}

// One voter is down during the recovery, and another node is partitioned. Both learn from the quorum that it was running.
func TestNodesThatMissedTheRecoveryStayWithTheirQuorum(t *testing.T) {
	withRelease(t, []string{"a1", "b1", "c1", "d1", "c2"}, func(c *cluster, _ *entry) {
		down, recovered, offline := c.nodes[2], c.nodes[3], c.nodes[4]
		c.powerOff(down)
		c.partition(offline)
		c.recoverOffline(recovered, "a", "b", "c")
		c.net.HealAll()
		for _, m := range c.nodes[:3] {
			c.net.Cut(offline.ip, m.ip)
		}
		c.supervise(40*time.Second, c.nodes...)
		c.checkHolds(offline, "a recovery has removed it")
		c.net.HealAll()
		c.start(down)
		c.supervise(40*time.Second, c.nodes...)
		c.checkUnharmed(c.nodes[0], c.nodes[1], down, offline)
	})
}

// The operator has not named region c and the site's second node as lost. They must not change sides.
func TestRecoveredNonVoterTakesNoFollowerOfALeader(t *testing.T) {
	withRelease(t, []string{"a1", "b1", "c1", "d1", "d2"}, func(c *cluster, e *entry) {
		site := c.nodes[3]
		c.powerOff(site)
		c.revokeIn("a", e)
		c.forceRecovery(site, "a", "b")
		c.start(site)
		c.supervise(time.Minute, c.nodes...)
		c.checkHolds(site, "recovered from a non-voter")
		c.checkUnharmed(c.nodes[:3]...)
		c.checkWithholds(e, "c", "d")
		c.checkReports(health.SplitCluster, "versions/revoke", "c")

		c.powerOff(c.nodes[:2]...)
		c.supervise(time.Minute, c.nodes...)
		c.boot(c.nodes[0]) // it needs the vote of c
		c.checkUnharmed(c.nodes[0], c.nodes[2])
	})
}

// The site and its second node continue. That node shares the store, and starts when the catalog has been written again.
func TestLateSurvivorWritesTheCatalog(t *testing.T) {
	withRelease(t, []string{"a1", "b1", "b2"}, func(c *cluster, e *entry) {
		lost, recovered, late := c.nodes[0], c.nodes[1], c.nodes[2]
		c.powerOff(c.nodes...)
		<-time.After(time.Second)
		c.require(c.recoverNode(recovered, "a"))
		c.start(recovered)
		<-time.After(time.Minute)
		c.net.Cut(late.ip, recovered.ip)
		c.start(late)
		<-time.After(3 * time.Second)
		c.net.HealAll()
		c.ready(late)

		c.boot(lost)
		c.supervise(10*time.Second, c.nodes...)
		c.checkFenced("was removed from the cluster", lost)
		before := c.catalogIn("b")
		recovered.life.Add(faults.Rule{Op: faults.Put, Err: errDead})
		c.revokeIn("b", e)
		<-time.After(time.Minute)
		if maps.Equal(before, c.catalogIn("b")) {
			c.t.Error("the catalog lacks the revocation")
		}
	})
}

func TestRestartBesideASharedStoreRaisesNoProblem(t *testing.T) {
	withRelease(t, []string{"a1", "b1", "b2"}, func(c *cluster, e *entry) {
		restarted := c.nodes[2]
		c.powerOff(restarted)
		c.revokeIn("a", e)
		c.net.Cut(restarted.ip, c.nodes[0].ip) // for as long as the leader's backoff can take
		c.start(restarted)
		<-time.After(10 * time.Second)
		c.checkHolds(restarted, "holds downloads and writes")
		c.net.HealAll()
		c.ready(restarted)
		log, err := os.ReadFile(restarted.log.Name())
		c.require(err)
		if strings.Contains(string(log), health.OutdatedState.Code) {
			c.t.Error("the restart has raised a problem")
		}
	})
}

// runImage boots a copy that reaches only its store, and revokes a version there.
func (c *cluster) runImage(twin *machine, e *entry) {
	for _, m := range c.nodes {
		c.net.Cut(twin.ip, m.ip)
	}
	twin.conf.Advertise = twin.ip + ":" + apiPort
	c.start(twin)
	lab := &cluster{t: c.t, nodes: []*machine{twin}, regions: c.regions, token: c.token, ca: c.ca}
	lab.revokeIn(twin.region, e)
	c.powerOff(twin)
}

// The cluster is down while the image runs, so only the removal speaks for it.
func TestHeadOfARemovedNodeStopsNothing(t *testing.T) {
	withRelease(t, []string{"a1", "b1", "a2"}, func(c *cluster, e *entry) {
		first := c.nodes[0]
		c.asUserIn("b", func(cl *client.Client) { // the first node's token ends with it
			successor, err := cl.CreateToken(c.t.Context(), v1.TokenRequest{Name: "successor"})
			c.require(err)
			c.token = successor.Secret
		})
		image := c.cloneMachine(first)
		c.asUserIn("b", func(cl *client.Client) { c.require(cl.Promote(c.t.Context(), string(c.nodes[2].ID()))) })
		<-time.After(20 * time.Second)
		c.asUserIn("b", func(cl *client.Client) {
			c.await(time.Minute, "remove", func() error { return cl.ForceRemoveMember(c.t.Context(), string(first.ID())) })
		})
		<-time.After(30 * time.Second)
		c.powerOff(c.nodes...)
		c.runImage(image, e)
		c.boot(c.nodes[1:]...)
		c.supervise(90*time.Second, c.nodes...)
		c.checkUnharmed(c.nodes[1:]...)
		c.checkReports(health.CatalogBehind, "another history", "b")
	})
}

// No Raft entry shows that the original was running while its copy wrote.
func TestIdleClusterCountsAsRunning(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		<-time.After(2 * time.Minute) // for the last entries that follow a publish
		twin := c.cloneMachine(c.nodes[0])
		c.nodes[0].life.Add(faults.Rule{Contains: "catalog/", Err: errDead})
		c.runImage(twin, e)
		c.restartAll(c.nodes...)
		c.supervise(time.Minute, c.nodes...)
		c.checkUnharmed(c.nodes...)
	})
}
