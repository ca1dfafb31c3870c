//go:build full

package simulation

import (
	"fmt"
	"slices"
	"time"

	"loggia/testing/harness/faults"
	"loggia/testing/harness/simnet"
)

// linkFault is a way in which the link from one node to another fails.
type linkFault struct {
	name        string
	there, back simnet.Filter
	shape       simnet.Shape // of both directions
}

var (
	dropAll     = simnet.Filter{DropStreams: true, DropDatagrams: true}
	dropStreams = simnet.Filter{DropStreams: true}
	rejectAll   = simnet.Filter{RejectStreams: true, DropDatagrams: true}

	silentLink = linkFault{name: "silent", there: dropAll, back: dropAll}
	closedPort = linkFault{name: "closed by a firewall", there: dropStreams}
	linkFaults = []linkFault{
		silentLink,
		closedPort,
		{name: "cut", there: rejectAll, back: rejectAll},
		{name: "one-way", there: dropAll, back: dropStreams}, // TCP needs both directions
		{name: "silent except for gossip", there: dropStreams, back: dropStreams},
		{name: "slow", shape: simnet.Shape{Rate: 32_000, Delay: 150 * time.Millisecond}},
	}
)

// outage is a set of faults that are present at the same time.
type outage struct {
	links        map[[2]*machine]linkFault // each pair is present in at most one order
	frozenStores map[*machine]bool         // as that node sees its region's store
	frozenNodes  map[*machine]bool
}

func newOutage() outage {
	return outage{map[[2]*machine]linkFault{}, map[*machine]bool{}, map[*machine]bool{}}
}

func (o outage) breakLink(from, to *machine, f linkFault) {
	if from != to {
		delete(o.links, [2]*machine{to, from})
		o.links[[2]*machine{from, to}] = f
	}
}

// between returns the state of one direction of a link.
func (o outage) between(from, to *machine) (simnet.Filter, simnet.Shape) {
	if o.frozenNodes[from] || o.frozenNodes[to] {
		return dropAll, simnet.Shape{}
	}
	if f, ok := o.links[[2]*machine{from, to}]; ok {
		return f.there, f.shape
	}
	f := o.links[[2]*machine{to, from}]
	return f.back, f.shape
}

func (o outage) canDial(from, to *machine) bool {
	f, _ := o.between(from, to)
	return !f.DropStreams && !f.RejectStreams
}

// reach counts the nodes with which m has a link that works in both directions. It includes m.
func (o outage) reach(m *machine, among []*machine) int {
	return len(keepIf(among, func(n *machine) bool { return o.canDial(m, n) && o.canDial(n, m) }))
}

func (o outage) String() string {
	var parts []string
	for pair, f := range o.links {
		parts = append(parts, fmt.Sprintf("%s to %s is %s", pair[0].name, pair[1].name, f.name))
	}
	for m := range o.frozenStores {
		parts = append(parts, m.name+" has a frozen store")
	}
	for m := range o.frozenNodes {
		parts = append(parts, m.name+" is frozen")
	}
	slices.Sort(parts)
	return fmt.Sprintf("%q", parts)
}

func keepIf[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !keep(x) })
}

// addFault adds a random fault of a node, of its store, or of one or all of its links.
func (l *liveness) addFault(o outage, m *machine) {
	peers := l.nodes
	switch n := l.rand.IntN(10); {
	case n == 0:
		o.frozenNodes[m] = true
		return
	case n < 3:
		o.frozenStores[m] = true
		return
	case n < 8:
		peers = []*machine{l.beside(m, l.rand.IntN(100))}
	}
	f, inbound := pick(l.sim, linkFaults), l.oneIn(2)
	for _, peer := range peers {
		if inbound {
			o.breakLink(peer, m, f)
		} else {
			o.breakLink(m, peer, f)
		}
	}
}

// lastingOutage returns random faults of each node outside the core.
func (l *liveness) lastingOutage() outage {
	for {
		o := newOutage()
		for _, m := range l.outside() {
			for range 1 + l.rand.IntN(2) {
				l.addFault(o, m)
			}
		}
		if !slices.ContainsFunc(l.voters, func(m *machine) bool { return l.isRival(o, m) }) {
			return o
		}
	}
}

// isRival reports whether a voter could lead without serving the whole core, and yet serve as many nodes as any voter of
// the core to which it could hand over. Nodes relay nothing, so some node is then left out under every leader, and the
// cluster cannot know which nodes the test calls the core.
func (l *liveness) isRival(o outage, m *machine) bool {
	followers := keepIf(l.voters, func(n *machine) bool { return o.canDial(m, n) })
	if 2*len(followers) < len(l.voters) || o.reach(m, l.core) == len(l.core) {
		return false
	}
	return !slices.ContainsFunc(followers, func(n *machine) bool { return l.inCore(n) && o.reach(n, l.nodes) > o.reach(m, l.nodes) })
}

// impose replaces the current faults. A frozen node exchanges nothing with nodes, hosts or its store.
func (l *liveness) impose(o outage) {
	l.note("FAULTS: %v", o)
	for _, m := range l.nodes {
		for _, peer := range l.nodes {
			filter, shape := o.between(m, peer)
			l.net.Filter(m.ip, peer.ip, filter)
			l.net.Shape(m.ip, peer.ip, shape)
		}
		l.net.Filter(agentIP, m.ip, simnet.Filter{DropStreams: o.frozenNodes[m]})
		l.freezeStore(m, o.frozenStores[m] || o.frozenNodes[m])
	}
}

func (l *liveness) freezeStore(m *machine, frozen bool) {
	switch thaw := l.thaw[m]; {
	case frozen && thaw == nil:
		l.thaw[m] = make(chan struct{})
		m.life.Add(faults.Rule{Delay: 1000 * time.Hour, Thaw: l.thaw[m]})
	case !frozen && thaw != nil:
		m.life.Heal()
		close(thaw)
		delete(l.thaw, m)
	}
}
