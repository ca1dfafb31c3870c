package simnet

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Network connects hosts. It is safe for concurrent use. It blocks only on channels and timers, so it works inside a
// testing/synctest bubble.
//
// A cut link silently drops all traffic. Streams keep their data and deliver it in order once the link is healed.
// Datagrams are lost.
type Network struct {
	delay time.Duration // one way, on average

	mu     sync.Mutex
	rand   *rand.Rand
	hosts  map[string]*Host
	cuts   map[link]time.Time // when each link was cut
	pipes  map[*pipe]bool
	loss   float64
	shapes map[[2]string]Shape // by sender and receiver

	delivered map[[2]string]int64 // by sender and receiver

	filters map[[2]string]activeFilter // by the host that dials or sends, and its peer
}

// link is a pair of host names, in sorted order.
type link [2]string

func between(a, b string) link {
	if b < a {
		a, b = b, a
	}
	return link{a, b}
}

// New returns a network whose links have the given round-trip time, with 10% jitter determined by the seed.
func New(seed uint64, rtt time.Duration) *Network {
	return &Network{delay: rtt / 2, rand: rand.New(rand.NewPCG(seed, 0)), hosts: map[string]*Host{}, cuts: map[link]time.Time{},
		pipes: map[*pipe]bool{}, shapes: map[[2]string]Shape{}, filters: map[[2]string]activeFilter{},
		delivered: map[[2]string]int64{}}
}

// Host adds a host.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &Host{net: n, name: name, ports: map[string]*listener{}}
	n.hosts[name] = h
	return h
}

// Lose sets the fraction of packets to drop, from 0 to 1. Streams recover from such losses.
func (n *Network) Lose(part float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = part
}

// Shape degrades the streams from one host to another. Datagrams are not affected.
type Shape struct {
	// Burst makes a stream stall for good once it has more bytes than this in flight, as a wrong MTU does.
	Burst int
	Rate  int           // of each stream, in bytes per second
	Delay time.Duration // in addition to that of the network
}

// Shape sets the shape of one direction of a link. Streams that have stalled are reset.
func (n *Network) Shape(from, to string, s Shape) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.shapes[[2]string{from, to}] = s
	for p := range n.pipes {
		if p.stalled && p.way == [2]string{from, to} {
			p.reset = true
			p.wakeLocked()
		}
	}
}

// Delivered returns the bytes that streams have carried from one host to another. Data counts when the receiver reads
// it, or closes its end after the data has arrived.
func (n *Network) Delivered(from, to string) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.delivered[[2]string{from, to}]
}

// Cut cuts the link between two hosts.
func (n *Network) Cut(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, ok := n.cuts[between(a, b)]; !ok && a != b {
		n.cuts[between(a, b)] = time.Now()
	}
}

// Heal restores the link between two hosts.
func (n *Network) Heal(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.healLocked(between(a, b))
}

func (n *Network) healLocked(l link) {
	since, ok := n.cuts[l]
	if !ok {
		return
	}
	delete(n.cuts, l)
	for p := range n.pipes {
		if p.link == l {
			p.healedLocked(since)
		}
	}
}

// Isolate cuts all links of a host.
func (n *Network) Isolate(name string) {
	for _, other := range n.names() {
		n.Cut(name, other)
	}
}

// Fall simulates a crash of a host's process. Its connections are reset and their data in flight is lost. The host then
// stays isolated until its links are healed.
func (n *Network) Fall(name string) {
	n.Isolate(name)
	n.mu.Lock()
	defer n.mu.Unlock()
	for p := range n.pipes {
		if p.link[0] == name || p.link[1] == name {
			p.reset = true
			p.segs = nil
			p.bytes = 0
			p.wakeLocked()
		}
	}
}

// Rise heals all links of a host.
func (n *Network) Rise(name string) {
	for _, other := range n.names() {
		n.Heal(name, other)
	}
}

// Partition cuts all links except those within each group.
func (n *Network) Partition(groups ...[]string) {
	side := map[string]int{}
	for i, g := range groups {
		for _, name := range g {
			side[name] = i + 1
		}
	}
	all := n.names()
	for i, a := range all {
		for _, b := range all[i+1:] {
			if side[a] == side[b] {
				n.Heal(a, b)
			} else {
				n.Cut(a, b)
			}
		}
	}
}

// HealAll restores every link.
func (n *Network) HealAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for l := range n.cuts {
		n.healLocked(l)
	}
}

func (n *Network) names() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []string
	for name := range n.hosts {
		out = append(out, name)
	}
	return out
}

func (n *Network) cut(l link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, ok := n.cuts[l]
	return ok
}

// nextDelay returns the one-way delay of the next message.
func (n *Network) nextDelay(l link) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.nextDelayLocked(l)
}

func (n *Network) nextDelayLocked(l link) time.Duration {
	if l[0] == l[1] {
		return 0
	}
	return time.Duration(float64(n.delay) * (0.9 + 0.2*n.rand.Float64()))
}

// drops reports whether the next packet is lost.
func (n *Network) drops(l link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, cut := n.cuts[l]
	return cut || n.rand.Float64() < n.loss
}

func (n *Network) host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[name]
}
