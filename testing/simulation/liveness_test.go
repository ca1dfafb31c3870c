//go:build full

package simulation

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// liveness is a cluster with a core: nodes that include a quorum of the voters, and whose stores and links to each other
// work. The faults of all other nodes and links never end.
type liveness struct {
	*sim
	voters, core []*machine
	thaw         map[*machine]chan struct{} // for each node whose store is frozen

	owner     *tenant
	encrypted bool
	released  build   // what the channel serves before the faults
	backlog   []build // their only source is outside the core
	underway  []build // they have a source in the core, and are being replicated when the faults begin
	hosts     []*agentProcess

	lastHealed time.Time // when the last temporary fault ended
	writable   time.Time // when the core accepted writes after that
}

var (
	layoutOfThree = []string{"a1", "b1", "c1"}
	layoutOfFive  = []string{"a1", "b1", "c1", "d1", "e1"}
	// In the layouts of 4 nodes, b2 and d1 do not vote.
	livenessLayouts = [][]string{layoutOfThree, {"a1", "b1", "b2", "c1"}, {"a1", "b1", "c1", "d1"}, layoutOfFive}
)

// TestLiveness injects random faults, heals only a core, and requires progress in that core (L1). LOGGIA_SEED is the
// first seed, and LOGGIA_SEEDS the number of seeds.
func TestLiveness(t *testing.T) {
	first := seeded.Seed(t)
	for i := range setting(t, "LOGGIA_SEEDS", 4) {
		seed := first + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runLivenessSeed(t, seed) })
	}
}

// In this seed, only region b has a new version, and c asks the one node of b that cannot read their store.
func TestLivenessWithOneFailingSourceNode(t *testing.T) { runLivenessSeed(t, 3145318208) }

// In this seed, the store of b freezes for the node that is writing the last packs of a replica.
func TestLivenessWithAFrozenLastWrite(t *testing.T) { runLivenessSeed(t, 2630351823) }

// In this seed, a handover starts just before the faults change, and ends at a voter that c then cannot reach.
func TestLivenessWithALateHandover(t *testing.T) { runLivenessSeed(t, 3526858408) }

// In this seed, the node of the home region begins to compute digests just before it notices that its store is frozen.
func TestLivenessWithFrozenDigests(t *testing.T) { runLivenessSeed(t, 151087663) }

// In this seed, one source node has a frozen store, and the other has failed in an earlier outage.
func TestLivenessWithAFrozenSource(t *testing.T) { runLivenessSeed(t, 560993688) }

// A node of b receives entries, but cannot connect to any other. Its agent must move before the host counts as offline.
func TestLivenessWithUndeliverableReports(t *testing.T) {
	for blocked := range 2 {
		t.Run(fmt.Sprint(blocked), func(t *testing.T) {
			withLiveness(t, 1, [][]string{{"a1", "b1", "b2"}}, func(l *liveness) {
				outsider, o := l.nodes[1+blocked], newOutage()
				l.core = keepIf(l.nodes, func(m *machine) bool { return m != outsider })
				l.startWork()
				for _, m := range l.core {
					o.breakLink(outsider, m, closedPort)
				}
				l.impose(o)
				for range 12 {
					<-time.After(20 * time.Second)
					l.checkWrites(l.core)
					l.expect(coreRollsOut, attemptTimeout, "show the host as online", func(ctx context.Context, c *session) error {
						host, err := c.Host(ctx, "host-b")
						return errUnless(err, host.State != v1.HostOffline, host.State)
					}, l.core[0])
				}
			})
		})
	}
}

// A node that is alone in its region keeps its agents, for which the other regions may be just as unreachable.
func TestLivenessWithUndeliverableReportsAndNoNeighbor(t *testing.T) {
	withLiveness(t, 1, [][]string{{"a1", "b1", "c1"}}, func(l *liveness) {
		outsider, o := l.nodes[2], newOutage()
		l.core = l.nodes[:2]
		l.startWork()
		agent := &user{name: "host-c"}
		l.must(l.owner.user, "add a host in c", func(ctx context.Context, c *session) error {
			added, err := c.AddHost(ctx, v1.HostRequest{Name: agent.name, Scope: []string{liveGallery}, Region: outsider.region})
			agent.token = added.Token
			return err
		})
		for _, m := range l.core {
			o.breakLink(outsider, m, closedPort)
		}
		l.impose(o)
		for range 6 {
			<-time.After(20 * time.Second)
			l.checkWrites(l.core)
		}
		l.require(l.try(agent, outsider, func(ctx context.Context, c *session) error {
			report := v1.AgentReport{Machine: "m", Session: "s"}
			result, err := c.SyncAgent(ctx, v1.AgentSync{Report: report})
			return errUnless(err, !result.NoLeader && !result.CutOff, result)
		}))
	})
}

func runLivenessSeed(t *testing.T, seed uint64) {
	t.Logf("to repeat: LOGGIA_SEED=%d LOGGIA_SEEDS=1 go test -tags full -run 'TestLiveness$' ./testing/simulation", seed)
	withLiveness(t, seed, livenessLayouts, func(l *liveness) {
		l.chooseCore()
		lasting := l.lastingOutage()
		l.startWork()
		for range l.rand.IntN(3) {
			o := outage{maps.Clone(lasting.links), maps.Clone(lasting.frozenStores), maps.Clone(lasting.frozenNodes)}
			for range 1 + l.rand.IntN(3) {
				l.addFault(o, pick(l.sim, l.nodes))
			}
			l.impose(o)
			<-time.After(time.Duration(1+l.rand.IntN(40)) * time.Second)
			l.lastHealed = time.Now()
		}
		l.impose(lasting)
		l.checkProgress()
	})
}

// withLiveness runs a test in a new cluster with one of the layouts. Its first node leads.
func withLiveness(t *testing.T, seed uint64, layouts [][]string, test func(*liveness)) {
	synctest.Test(t, func(t *testing.T) {
		s := &sim{rand: rand.New(rand.NewPCG(seed, 2)), model: model{}, sessions: map[sessionKey]*session{}}
		s.cluster = found(t, seed, pick(s, layouts)...)
		s.operator = &user{name: "operator", token: s.token}
		l := &liveness{sim: s, thaw: map[*machine]chan struct{}{}}
		defer l.disconnect()
		defer l.impose(newOutage()) // so that the nodes can stop
		l.voters = l.awaitVoters()
		test(l)
	})
}

// awaitVoters returns the voters, once there are as many as the regions allow.
func (s *sim) awaitVoters() (voters []*machine) {
	want := len(s.regions) - 1 + len(s.regions)%2
	s.eventually(documented, s.operator, s.nodes[0], "list the voters", func(ctx context.Context, c *session) error {
		peers, err := c.RaftPeers(ctx)
		votes := map[string]bool{}
		for _, p := range peers.Value {
			votes[p.Address] = p.Voter
		}
		voters = keepIf(s.nodes, func(m *machine) bool { return votes[m.conf.Advertise] })
		return errUnless(err, len(voters) == want, peers)
	})
	return voters
}

// chooseCore picks a quorum of the voters, and perhaps more nodes. At least one node stays outside.
func (l *liveness) chooseCore() {
	for 2*len(keepIf(l.voters, l.inCore)) < len(l.voters) || len(l.outside()) == 0 {
		l.core = keepIf(l.nodes, func(m *machine) bool { return l.oneIn(2) && (m != l.nodes[0] || l.oneIn(2)) }) // rarely the leader
	}
}

func (l *liveness) inCore(m *machine) bool { return slices.Contains(l.core, m) }

func (l *liveness) outside() []*machine {
	return keepIf(l.nodes, func(m *machine) bool { return !l.inCore(m) })
}

// coreRegions returns the regions that have a node in the core.
func (l *liveness) coreRegions() (names []string) {
	for _, m := range l.core {
		names = append(names, m.region)
	}
	return slices.Compact(names)
}

// A node that can dial nobody responds to gossip and to the leader, but commits nothing. Others must do its work.
func TestLivenessWithoutOutboundConnections(t *testing.T) {
	withLiveness(t, 1, [][]string{layoutOfThree}, func(l *liveness) {
		l.core = l.nodes[:2]
		l.startWork()
		o := newOutage()
		for _, m := range l.core {
			o.breakLink(l.nodes[2], m, closedPort)
		}
		l.impose(o)
		l.checkProgress()
	})
}

// A node's store is frozen, and no other region has the base of a delta. The node must get the frames of a version from
// another region without waiting for that base. It must still send cached deltas of a version that has no other source.
func TestLivenessSeededPullBesideAFrozenStore(t *testing.T) {
	for _, cached := range []bool{false, true} {
		withLiveness(t, 1, [][]string{{"a1", "b1", "b2"}}, func(l *liveness) {
			frozen, neighbor := l.nodes[1], l.nodes[2]
			l.core = []*machine{l.nodes[0], neighbor}
			l.owner = l.createTenant("ann")
			l.createGalleries(l.owner)
			older := l.publishBuild(neighbor)
			newer := build{l.name("1.0."), slices.Clone(older.data)}
			newer.data[0]++
			if cached {
				l.publish(newer, neighbor)
				l.pullWithSeed(frozen, newer, older)
			}

			o := newOutage()
			o.frozenStores[frozen] = true
			l.impose(o)
			<-time.After(reactionTime)
			if !cached {
				l.publish(newer, neighbor, "a")
				l.awaitReplicas(newer, releaseLimit, "a", "b")
			}
			l.pullWithSeed(frozen, newer, older)
		})
	}
}

// star leaves only the links of the hub.
func (l *liveness) star(hub *machine) outage {
	o := newOutage()
	for _, a := range l.nodes {
		for _, b := range l.nodes {
			if a != hub && b != hub {
				o.breakLink(a, b, silentLink)
			}
		}
	}
	return o
}

// The following tests are the three cases of partial connectivity in "Omni-Paxos: Breaking the Barriers of Partial
// Connectivity" (Ng, Haridi and Carbone, EuroSys 2023). Data needs a direct link, so their core is the hub and one
// neighbor. Writes must work on every node that reaches the hub.

// The leader loses the link to one of its two followers.
func TestLivenessChained(t *testing.T) {
	withLiveness(t, 1, [][]string{layoutOfThree}, func(l *liveness) {
		l.core = l.nodes[1:]
		l.startWork()
		l.impose(l.star(l.nodes[1]))
		l.checkWrites(l.nodes)
		l.checkProgress()
	})
}

// Only the hub reaches a quorum, and it still hears the leader.
func TestLivenessQuorumLoss(t *testing.T) {
	withLiveness(t, 1, [][]string{layoutOfFive}, func(l *liveness) {
		l.core = l.nodes[1:3]
		l.startWork()
		l.impose(l.star(l.nodes[1]))
		l.checkWrites(l.nodes)
		l.checkProgress()
	})
}

// Only the hub reaches a quorum, and its log is outdated. Raft cannot elect it, so the list of problems, which doctor
// prints, must name the hub and a link whose repair ends the outage.
func TestLivenessConstrainedElection(t *testing.T) {
	withLiveness(t, 1, [][]string{layoutOfFive}, func(l *liveness) {
		leader, hub := l.nodes[0], l.nodes[1]
		l.core = l.nodes[1:3]
		l.startWork()
		o := newOutage()
		o.breakLink(leader, hub, silentLink)
		l.impose(o)
		l.checkWrites(l.nodes[2:])

		o = l.star(hub)
		o.breakLink(leader, hub, silentLink)
		l.impose(o)
		<-time.After(time.Minute)

		var ends []*machine
		l.expectAs(l.operator, documented, writeLimit, "read the remedy", func(ctx context.Context, c *session) error {
			status, err := c.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone})
			for _, p := range status.Problems {
				if p.Code == "no-leader" && strings.Contains(p.Detail, hub.conf.Advertise) {
					ends = keepIf(l.nodes, func(m *machine) bool { return strings.Contains(p.Advice, m.conf.Advertise) })
				}
			}
			return errUnless(err, len(ends) == 2, status.Problems)
		}, l.nodes[1:]...)
		o.breakLink(ends[0], ends[1], linkFault{name: "repaired"})
		l.impose(o)
		l.checkWrites(l.nodes[1:])
		l.checkProgress()
	})
}
