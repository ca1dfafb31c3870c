//go:build full

package simulation

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/node"
	"loggia/node/health"
)

const (
	watchInterval = 2 * time.Second
	// aftermath is how long a problem may outlast its cause. Gossip needs up to 30 s to hear of a node again.
	aftermath = 45 * time.Second
)

// sighting is a problem that a node has listed.
type sighting struct {
	v1.Problem
	by *machine
}

func (s sighting) is(kinds ...*health.Kind) bool {
	return slices.ContainsFunc(kinds, func(k *health.Kind) bool { return k.Code == s.Code })
}

// cause is an event or a condition that explains some problems.
type cause struct {
	explains func(sighting) bool // runs in the watchers, so it reads nothing that changes
	ended    time.Time           // zero while it is in force
}

// alarms polls the status of the running nodes. It fails the test if a node stops, or lists a problem that no cause
// explains. expect and the function that it returns are safe for concurrent use.
type alarms struct {
	c        *cluster
	watchers map[*machine]func() // each ends one

	mu       sync.Mutex
	causes   []*cause
	reported map[string]bool // problem codes
}

func newAlarms(c *cluster) *alarms {
	return &alarms{c: c, watchers: map[*machine]func(){}, reported: map[string]bool{}}
}

// expect adds a cause, which is in force until end is called.
func (a *alarms) expect(explains func(sighting) bool) (end func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	added := &cause{explains: explains}
	a.causes = append(a.causes, added)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		added.ended = time.Now()
	}
}

func (a *alarms) forgetCauses() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.causes = nil
}

func (a *alarms) judge(s sighting) {
	a.mu.Lock()
	defer a.mu.Unlock()
	explained := slices.ContainsFunc(a.causes, func(c *cause) bool {
		return (c.ended.IsZero() || time.Since(c.ended) < aftermath) && c.explains(s)
	})
	if !explained && !a.reported[s.Code] {
		a.reported[s.Code] = true
		a.c.report(alarmsAreTrue+property(", but not "+s.Code), "%s lists it for %s: %s", s.by.name, s.Subject, s.Detail)
	}
}

// watch polls a node that has just started, with a client of its own.
func (a *alarms) watch(m *machine) {
	ctx, cancel := context.WithCancel(a.c.t.Context())
	cl, process := a.c.clientOf(m.region, m), m.Node
	var running sync.WaitGroup
	running.Go(func() {
		defer cl.Close()
		if err := a.poll(ctx, m, process, cl); err != nil {
			a.c.report(nodesRun, "%s: %v", m.name, err)
		}
	})
	a.watchers[m] = func() {
		cancel()
		running.Wait()
	}
}

// poll judges a node's problems until ctx ends. It fails if the node stops, or shows no status for longer than a start takes.
func (a *alarms) poll(ctx context.Context, m *machine, process *node.Node, cl *client.Client) error {
	for responded := time.Now(); ; {
		bounded, cancel := context.WithTimeout(ctx, requestTimeout)
		status, err := cl.QueryStatus(bounded, v1.StatusQuery{Versions: v1.VersionsNone})
		cancel()
		if err == nil {
			responded = time.Now()
		} else if time.Since(responded) > aftermath {
			return err
		}
		for _, p := range status.Problems {
			a.judge(sighting{p, m})
		}

		select {
		case <-time.After(watchInterval):
		case err := <-process.Fatal():
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

func (a *alarms) unwatch(m *machine) {
	a.watchers[m]()
	delete(a.watchers, m)
}

func (a *alarms) close() {
	for m := range a.watchers {
		a.unwatch(m)
	}
}

// listsOnly returns a call that fails if the node lists any other problem.
func listsOnly(isLasting func(sighting) bool) call {
	return func(ctx context.Context, s *session) error {
		status, err := s.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone})
		others := keepIf(status.Problems, func(p v1.Problem) bool { return !isLasting(sighting{Problem: p}) })
		return errUnless(err, len(others) == 0, others)
	}
}

// expectAbsence adds the causes of a group of nodes that cannot talk to the others. end is for their return.
func (c *calm) expectAbsence(group []*machine) (end func()) {
	voters, leader := c.voters, c.leader
	// across returns the nodes that an observer has lost.
	across := func(observer *machine) []*machine {
		if slices.Contains(group, observer) {
			return keepIf(c.nodes, func(m *machine) bool { return !slices.Contains(group, m) })
		}
		return group
	}
	// The state records a lost store, so the nodes of the group still show that when they return.
	isLost := func(observer *machine, region string) bool {
		nodes := c.nodesOf(region)
		return containsAll(group, nodes) || containsAll(across(observer), nodes)
	}
	lostVoters := len(keepIf(group, func(m *machine) bool { return slices.Contains(voters, m) }))
	// The last commit may reach only one of 2 nodes before both lose the quorum. The other then finds a newer catalog in their
	// store, and cannot catch up.
	var behind *machine // guarded by alarms.mu
	isBehindItsNeighbor := func(m *machine) bool {
		site := c.nodesOf(m.region)
		if len(site) < 2 || !containsAll(group, site) && (2*lostVoters < len(voters) || !containsAll(across(group[0]), site)) {
			return false
		}
		behind = cmp.Or(behind, m)
		return m == behind
	}

	if slices.Contains(group, leader) {
		endElection := c.alarms.expect(func(s sighting) bool { return s.is(health.NoLeader) })
		endElection()
	}
	return c.alarms.expect(func(s sighting) bool {
		switch {
		case s.is(health.NodeDown):
			return slices.Contains(across(s.by), c.machineAt(s.Node))
		case s.is(health.NoLeader):
			return slices.Contains(group, s.by) || 2*lostVoters >= len(voters)
		case s.is(health.QuorumAtRisk):
			return lostVoters > 0 || slices.Contains(group, s.by)
		case s.is(health.OutdatedState):
			return isBehindItsNeighbor(c.machineAt(s.Subject))
		case s.is(health.StoreDown):
			return isLost(s.by, s.Store[:1])
		case s.is(health.DataUnreadable, health.ReplicationStuck):
			return slices.ContainsFunc(c.storeRegions(), func(region string) bool { return isLost(s.by, region) })
		}
		return false
	})
}

func containsAll(list, wanted []*machine) bool {
	return !slices.ContainsFunc(wanted, func(m *machine) bool { return !slices.Contains(list, m) })
}
