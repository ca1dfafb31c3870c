// Package links keeps the table of network links between nodes: for each direction, whether requests get responses,
// since when, and with what round-trip time. It is a hint. A wrong entry may delay work, but never loses data.
package links

import (
	"slices"
	"sync"
	"time"

	"loggia/gallery"
)

// State says whether one node's requests to another get responses.
type State int

// The states of a link. It is Unknown until it is used, and again when it has been idle for a while.
const (
	Unknown State = iota
	Up
	Down
)

func (s State) String() string { return [...]string{"unknown", "up", "down"}[s] }

// Link is the direction in which one node connects to the TLS port of another.
type Link struct {
	State State
	Since time.Time     // when it entered the state; zero for Unknown
	RTT   time.Duration // the lowest of the last measurements, or 0 without any
	Error string        // why it is Down
	// Outages counts the recent failures that lasted, not including a current one.
	Outages int
}

const (
	// idleTimeout is how long a response shows that a link is up.
	idleTimeout = 30 * time.Second
	// A failure counts as an outage if it lasts for minOutage. The count starts again after outageMemory without one.
	minOutage    = 10 * time.Second
	outageMemory = 30 * time.Minute
	rttSamples   = 8
)

// Gossip says whether a node is running. member.Roster implements it.
type Gossip interface {
	Alive(gallery.NodeID) bool
}

// Table holds the links of this node, and those that other nodes have shared. It is safe for concurrent use.
type Table struct {
	self   gallery.NodeID
	gossip Gossip

	mu      sync.Mutex
	own     map[gallery.NodeID]*ownLink
	changed chan struct{}
}

// ownLink is a link from this node, with the observations behind it.
type ownLink struct {
	Link
	responded time.Time
	samples   []time.Duration
}

// New returns the empty table of the node self.
func New(self gallery.NodeID, gossip Gossip) *Table {
	return &Table{self: self, gossip: gossip, own: map[gallery.NodeID]*ownLink{}, changed: make(chan struct{})}
}

// Link returns what is known about the requests of one node to another. A node always reaches itself.
func (t *Table) Link(from, to gallery.NodeID) Link {
	t.mu.Lock()
	defer t.mu.Unlock()
	if from == to {
		return Link{State: Up}
	}
	if l := t.own[to]; l != nil && from == t.self {
		return l.current()
	}
	return Link{}
}

func (l *ownLink) current() Link {
	if l.State == Up && time.Since(l.responded) > idleTimeout {
		return Link{RTT: l.RTT}
	}
	return l.Link
}

// Reachable reports whether a request from this node is likely to get a response. Gossip decides for an unknown link.
func (t *Table) Reachable(to gallery.NodeID) bool {
	if state := t.Link(t.self, to).State; state != Unknown {
		return state == Up
	}
	return t.gossip.Alive(to)
}

// Succeeded records a response from a node. rtt is 0 if the request does not measure the round-trip time.
func (t *Table) Succeeded(to gallery.NodeID, rtt time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.ownLocked(to)
	l.responded = time.Now()
	if rtt > 0 {
		l.samples = append(l.samples[max(0, len(l.samples)+1-rttSamples):], rtt)
		l.RTT = slices.Min(l.samples)
	}
	l.Error = ""
	t.enterLocked(l, Up)
}

// Failed records that a node did not respond. The link is down until its next response.
func (t *Table) Failed(to gallery.NodeID, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.ownLocked(to)
	l.Error = gallery.ErrorText(err.Error())
	t.enterLocked(l, Down)
}

// Changed returns a channel that is closed when a link next goes up or down.
func (t *Table) Changed() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

func (t *Table) ownLocked(to gallery.NodeID) *ownLink {
	if t.own[to] == nil {
		t.own[to] = &ownLink{}
	}
	return t.own[to]
}

func (t *Table) enterLocked(l *ownLink, state State) {
	switch lasted := time.Since(l.Since); {
	case l.State == state:
		return
	case l.State == Down && lasted >= minOutage:
		l.Outages++
	case l.State == Up && lasted > outageMemory:
		l.Outages = 0
	}
	l.State, l.Since = state, time.Now()
	t.notifyLocked()
}

func (t *Table) notifyLocked() {
	close(t.changed)
	t.changed = make(chan struct{})
}
