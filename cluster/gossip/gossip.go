// Package gossip spreads where nodes are and whether they seem alive: a hint, on which nothing is decided (C6).
package gossip

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// Meta is what a node tells of itself. Encoded it has at most 512 bytes.
type Meta struct {
	Region  string `json:"r"`
	Zone    string `json:"z,omitempty"`
	Address string `json:"a"` // host:port of the node's TLS port

	HoldVersion uint32 `json:"h,omitempty"` // cluster version that the node holds the cluster at; 0: none
}

// Options is what gossip needs.
type Options struct {
	Node      string // UUID: the member's name
	Cluster   string // UUID: packets of others are dropped
	Bind      string // host:port
	Advertise string // host:port
	Key       []byte // 16, 24 or 32 bytes
	Meta      Meta
	Output    io.Writer   // memberlist's log
	OnFatal   func(error) // another node has this one's name: the process must end
	Transport Transport   // nil: UDP and TCP

	// NameByAddress adds the address to the member name. Otherwise a node that was killed and moved appears dead
	// until memberlist releases its name. Releases before cluster version 10 do not recognize such names.
	NameByAddress bool
}

// Transport carries packets and streams.
type Transport = memberlist.Transport

// Alive is what gossip has heard of a node.
type Alive string

// The rumours. memberlist tells nobody whom it merely suspects.
const (
	IsAlive   Alive = "alive"
	IsDead    Alive = "dead"
	IsUnknown Alive = "unknown"
)

// Member is a node that gossip has heard of.
type Member struct {
	ID    string
	Meta  Meta
	State Alive
}

// Gossip is a member of the cluster's gossip. It is safe for use by many goroutines.
type Gossip struct {
	list    *memberlist.Memberlist
	keyring *memberlist.Keyring
	meta    []byte
	stop    func() error // once: memberlist panics when it is told twice
	self    instance
	fatal   func(error)
	created chan struct{} // closed once list is set

	// What the delegate was told. memberlist must not be called from its own callbacks, so
	// they only write here.
	mu   sync.Mutex
	seen map[string][]namedMember // by node ID: its live names, newest last, or else the last one that died
}

type namedMember struct {
	Member
	name string
}

// Start begins to gossip.
func Start(o Options) (*Gossip, error) {
	meta, err := json.Marshal(o.Meta)
	if err != nil {
		return nil, err
	}
	if len(meta) > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("gossip: the node's description has %d bytes, at most %d are allowed", len(meta), memberlist.MetaMaxSize)
	}
	bind, err := resolve(o.Bind)
	if err != nil {
		return nil, fmt.Errorf("gossip.listen: %w", err)
	}
	advertise, err := resolve(o.Advertise)
	if err != nil {
		return nil, fmt.Errorf("gossip.advertise: %w", err)
	}
	g := &Gossip{meta: meta, seen: map[string][]namedMember{}, fatal: o.OnFatal, created: make(chan struct{}),
		self: instance{Node: o.Node, Name: o.Node, Address: advertise.String(), Started: time.Now()}}
	defer close(g.created)
	if o.NameByAddress {
		g.self.Name += "@" + g.self.Address
	}
	conf := memberlist.DefaultWANConfig()
	conf.Name, conf.Label, conf.SecretKey = g.self.Name, o.Cluster, o.Key
	conf.DeadNodeReclaimTime = 60 * time.Second
	conf.Delegate, conf.Events, conf.Conflict = g, g, g
	conf.Logger = log.New(o.Output, "", 0)
	if o.Transport != nil {
		conf.Transport = o.Transport
	}
	conf.BindPort, conf.AdvertisePort = bind.Port, advertise.Port
	if bind.IP != nil {
		conf.BindAddr = bind.IP.String()
	}
	if advertise.IP != nil {
		conf.AdvertiseAddr = advertise.IP.String()
	}
	if g.list, err = memberlist.Create(conf); err != nil {
		return nil, fmt.Errorf("start gossip: %w", err)
	}
	g.keyring = conf.Keyring
	g.stop = sync.OnceValue(func() error {
		_ = g.list.Leave(leaveTime) // a courtesy: who does not hear of it finds out
		return g.list.Shutdown()
	})
	return g, nil
}

// leaveTime is how long a leave may take to spread.
const leaveTime = 2 * time.Second

// resolve looks up a host name, preferring IPv4. memberlist binds and advertises IP addresses only.
func resolve(address string) (*net.TCPAddr, error) { return net.ResolveTCPAddr("tcp", address) }

// Join contacts members at the addresses; one that answers is enough.
func (g *Gossip) Join(ctx context.Context, addrs []string) error {
	done := make(chan error, 1)
	go func() {
		n, err := g.list.Join(addrs)
		if n > 0 {
			err = nil
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err() // memberlist's own time-outs end the attempt
	}
}

// Members returns who was heard of, ordered by id.
func (g *Gossip) Members() []Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := make([]Member, 0, len(g.seen))
	for _, names := range g.seen {
		out = append(out, names[len(names)-1].Member)
	}
	slices.SortFunc(out, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// State says what was heard of a node.
func (g *Gossip) State(node string) Alive { return g.Member(node).State }

// Member returns what gossip knows about a node. Its state is IsUnknown if that is nothing.
func (g *Gossip) Member(node string) Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	if names := g.seen[node]; len(names) > 0 {
		return names[len(names)-1].Member
	}
	return Member{ID: node, State: IsUnknown}
}

// Stop tells the others and ends.
func (g *Gossip) Stop() error { return g.stop() }

func (g *Gossip) note(n *memberlist.Node, s Alive) {
	var meta Meta
	_ = json.Unmarshal(n.Meta, &meta) // a node of another release may say more, or less
	g.mu.Lock()
	defer g.mu.Unlock()
	id := nodeID(n.Name)
	names := slices.DeleteFunc(g.seen[id], func(m namedMember) bool { return m.name == n.Name || m.State != IsAlive })
	if s == IsAlive || len(names) == 0 {
		names = append(names, namedMember{Member{id, meta, s}, n.Name})
	}
	g.seen[id] = names
}

// NotifyJoin implements memberlist.EventDelegate.
func (g *Gossip) NotifyJoin(n *memberlist.Node) {
	g.note(n, IsAlive)
	if n.Name != g.self.Name {
		g.challenge(n.Name, n.Address())
	}
}

// NotifyLeave implements memberlist.EventDelegate.
func (g *Gossip) NotifyLeave(n *memberlist.Node) { g.note(n, IsDead) }

// NotifyUpdate implements memberlist.EventDelegate.
func (g *Gossip) NotifyUpdate(n *memberlist.Node) { g.note(n, IsAlive) }

// NodeMeta implements memberlist.Delegate.
func (g *Gossip) NodeMeta(limit int) []byte {
	if len(g.meta) > limit {
		return nil
	}
	return g.meta
}

// GetBroadcasts, LocalState and MergeRemoteState implement memberlist.Delegate: nothing
// but membership is gossiped.
func (g *Gossip) GetBroadcasts(_, _ int) [][]byte   { return nil }
func (g *Gossip) LocalState(bool) []byte            { return nil }
func (g *Gossip) MergeRemoteState(_ []byte, _ bool) {}
