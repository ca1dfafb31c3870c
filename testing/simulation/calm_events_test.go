//go:build full

package simulation

import (
	"context"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/node/health"
)

// event is something that happens to nodes in an ordinary week. It tells c.alarms which problems it explains.
type event struct {
	applies func(*calm) bool // nil: in every cluster
	begin   func(*calm) (end func())
}

var calmEvents = []event{
	{begin: func(c *calm) func() { return c.restart(pick(c.sim, c.nodes)) }},
	{begin: func(c *calm) func() { return c.restart(pick(c.sim, c.nodesOf("b"))) }, applies: (*calm).sharesAStore},
	{begin: (*calm).crash},
	{begin: (*calm).cutPower},
	{begin: (*calm).upgrade},
	{begin: (*calm).disconnectSite},
	{begin: (*calm).separateNonVoters, applies: func(c *calm) bool { return len(c.nodesOf("d")) > 0 }},
}

func (c *calm) sharesAStore() bool { return len(c.nodesOf("b")) > 1 }

// attend watches a node that has just started. Some nodes have no spare memory.
func (c *calm) attend(m *machine) {
	if m.conf.Memory.Buffers == leastBuffers || c.oneIn(2) {
		m.SetSpareMemory(0)
	}
	c.alarms.watch(m)
}

// takeAway ends the processes of some nodes. The caller calls endAbsence once they run again.
func (c *calm) takeAway(halt func(*machine), group ...*machine) (endAbsence func()) {
	endAbsence = c.expectAbsence(group)
	for _, m := range group {
		c.alarms.unwatch(m)
	}
	for _, m := range group {
		halt(m)
		m.Node = nil
		c.away[m] = true
		if c.today != nil {
			c.today.noteAbsence(m)
			c.today.excuseUnsaved(m.region)
		}
	}
	return endAbsence
}

func (c *calm) bringBack(m *machine) {
	c.note("%s starts", m.name)
	if err := c.tryStart(m); err != nil {
		c.violate(nodesRun, "%s does not start: %v", m.name, err)
	}
	delete(c.away, m)
	c.attend(m)
}

func (c *calm) interrupt(halt func(*machine), m *machine) (end func()) {
	endAbsence := c.takeAway(halt, m)
	return func() {
		c.net.Rise(m.ip)
		c.bringBack(m)
		endAbsence()
	}
}

func (c *calm) restart(m *machine) (end func()) {
	c.note("EVENT: %s is stopped", m.name)
	return c.interrupt(c.stop, m)
}

// crash kills a process. Its machine refuses connections.
func (c *calm) crash() (end func()) {
	m := pick(c.sim, c.nodes)
	c.note("EVENT: %s crashes", m.name)
	return c.interrupt(c.kill, m)
}

// cutPower kills a machine, which then responds to nothing.
func (c *calm) cutPower() (end func()) {
	m := pick(c.sim, c.nodes)
	c.note("EVENT: %s loses power", m.name)
	end = c.interrupt(c.kill, m)
	c.net.Isolate(m.ip)
	return end
}

// upgrade restarts one node after another, each as soon as the last one is ready. All nodes run the same code, so a hold
// on the cluster version stands for the earlier release.
func (c *calm) upgrade() (end func()) {
	c.note("EVENT: rolling upgrade")
	for _, i := range c.rand.Perm(len(c.nodes)) {
		m := c.nodes[i]
		endRestart := c.restart(m)
		c.pause(0, 3)
		m.conf.Cluster.HoldVersion = 0
		endRestart()
		if err := c.within(aftermath, m.Ready); err != nil {
			c.violate(nodesRun, "%s is not ready: %v", m.name, err)
		}
		c.findRoles()
	}
	return func() {
		c.insist("raise the cluster version", c.nodes[0], func(ctx context.Context, s *session) error {
			status, err := s.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone})
			return errUnless(err, status.ClusterVersion == command.CurrentVersion, status.ClusterVersion)
		})
	}
}

// disconnectSite cuts the links between a region and all others. Its nodes keep running.
func (c *calm) disconnectSite() (end func()) { return c.disconnectRegion(pick(c.sim, c.regionNames())) }

func (c *calm) disconnectRegion(region string) (end func()) {
	c.note("EVENT: site %s is offline", region)
	site := c.nodesOf(region)
	endAbsence := c.expectAbsence(site)
	endOutage := c.alarms.expect(func(s sighting) bool {
		ends := strings.Split(s.Subject, " - ")
		return s.is(health.LinkDown) && slices.Contains(ends, region) && ends[0] != ends[1]
	})
	for _, m := range site {
		c.away[m] = true
	}
	c.today.noteAbsence(site[0])
	for _, m := range site {
		for _, other := range keepIf(c.nodes, c.isPresent) {
			c.net.Cut(m.ip, other.ip)
		}
	}
	return func() {
		c.note("site %s is online", region)
		c.net.HealAll()
		clear(c.away)
		endAbsence()
		endOutage()
	}
}

// separateNonVoters cuts the link between two non-voters. It explains no problem, because each still reaches a node of
// every region.
func (c *calm) separateNonVoters() (end func()) {
	pair := keepIf(c.nodes, func(m *machine) bool { return !slices.Contains(c.voters, m) })
	c.note("EVENT: the link between %s and %s is down", pair[0].name, pair[1].name)
	c.net.Cut(pair[0].ip, pair[1].ip)
	noticed := time.After(time.Minute) // idle links between non-voters are rarely pinged
	return func() {
		<-noticed
		c.net.HealAll()
	}
}
