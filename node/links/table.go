// Package links keeps the table of network links between nodes: for each direction, whether requests get responses,
// since when, and with what round-trip time. It is a hint. A wrong entry may delay work, but never loses data.
package links

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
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

// Gossip says which nodes are not known to be dead. member.Roster implements it.
type Gossip interface {
	Alive(gallery.NodeID) bool
}

// Table holds the links of this node, and those that other nodes have shared. It is safe for concurrent use.
type Table struct {
	self   gallery.NodeID
	gossip Gossip

	wake chan struct{} // a ping is due

	mu       sync.Mutex
	own      map[gallery.NodeID]*ownLink
	rows     map[gallery.NodeID]row // including what this node shares
	cursor   uint64
	members  []Member // at the last plan
	isMember map[gallery.NodeID]bool
	declines bool
	changed  chan struct{}
}

// ownLink is a link from this node, with the observations behind it.
type ownLink struct {
	Link
	responded time.Time
	heard     time.Time // see Heard
	needed    time.Time // when a real request last had trouble
	samples   []time.Duration

	watched      bool // it is pinged in every interval, and shared
	due, pinging bool
	pinged       time.Time
	pong         peer.Pong
	cursor, sent uint64 // of the last exchange: the node's cursor, and the version of this node's row
}

// New returns the empty table of the node self.
func New(self gallery.NodeID, gossip Gossip) *Table {
	t := &Table{
		self:    self,
		gossip:  gossip,
		wake:    make(chan struct{}, 1),
		own:     map[gallery.NodeID]*ownLink{},
		rows:    map[gallery.NodeID]row{},
		cursor:  rand.Uint64N(1 << 40), // far from the cursors that peers have from an earlier process
		changed: make(chan struct{}),
	}
	t.storeLocked(self, row{version: uint64(max(1, time.Now().UnixMicro()))})
	return t
}

// Link returns what is known about the requests of one node to another. A node always reaches itself. Other nodes
// share their links to voters and their failed links, and those entries stay as they are while the node is down.
func (t *Table) Link(from, to gallery.NodeID) Link {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.linkLocked(from, to)
}

func (t *Table) linkLocked(from, to gallery.NodeID) Link {
	switch {
	case from == to:
		return Link{State: Up}
	case from != t.self:
		return t.rows[from].links[to]
	case t.own[to] != nil:
		return t.own[to].current()
	}
	return Link{}
}

// From returns the links of a node that are up or down, by their targets.
func (t *Table) From(node gallery.NodeID) map[gallery.NodeID]Link {
	t.mu.Lock()
	defer t.mu.Unlock()
	if node != t.self {
		return maps.Clone(t.rows[node].links)
	}
	out := map[gallery.NodeID]Link{}
	for to, l := range t.own {
		if to != t.self && l.current().State != Unknown {
			out[to] = l.Link
		}
	}
	return out
}

// Ends identifies a link.
type Ends struct{ From, To gallery.NodeID }

// Failures returns all links that are down, in a stable order.
func (t *Table) Failures() (out []Ends) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for to, l := range t.own {
		if l.State == Down && to != t.self {
			out = append(out, Ends{t.self, to})
		}
	}
	for from, r := range t.rows {
		for to, l := range r.links {
			if l.State == Down && from != t.self {
				out = append(out, Ends{from, to})
			}
		}
	}
	slices.SortFunc(out, func(a, b Ends) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return out
}

func (l *ownLink) current() Link {
	if l.State == Up && time.Since(l.responded) > idleTimeout {
		return Link{RTT: l.RTT}
	}
	return l.Link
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
	t.update(to, func(l *ownLink) {
		l.needed, l.Error = time.Now(), reason(err)
		t.enterLocked(l, Down)
	})
}

// FailedSince is Failed for an attempt that started at began. It does nothing if the node has responded meanwhile.
func (t *Table) FailedSince(to gallery.NodeID, began time.Time, err error) {
	t.update(to, func(l *ownLink) {
		if l.responded.Before(began) {
			l.Error = reason(err)
			t.enterLocked(l, Down)
		}
	})
}

// reason returns the innermost cause of an error, because the outer ones repeat the ends of the link.
func reason(err error) string {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return "no response"
	}
	if network, ok := errors.AsType[*net.OpError](err); ok {
		err = network
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return gallery.ErrorText(err.Error())
}

func (t *Table) update(to gallery.NodeID, change func(*ownLink)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(t.ownLocked(to))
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
