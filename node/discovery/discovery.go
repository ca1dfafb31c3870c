// Package discovery lets nodes find each other when the addresses in the cluster state are out of date.
//
// Updating the state needs a leader, and electing one needs addresses. So nodes also exchange addresses
// directly, over mutual TLS, starting from the configured seeds. An address is only a hint: every connection
// verifies the node's certificate.
package discovery

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
)

var searchBackoff = backoff.Policy{Base: 500 * time.Millisecond, Max: 10 * time.Second}

type Options struct {
	Self    gallery.NodeID
	Address string   // the address this node advertises
	Seeds   []string // host:port; a host name may resolve to several nodes
	Timeout time.Duration

	Cluster  Cluster
	Resolver Resolver
	Moved    func() // called when a node announces a different address
	Log      *slog.Logger
}

// Cluster is what a node knows about the others, and how it reaches them.
type Cluster interface {
	Members() []*gallery.Node
	// Healthy reports whether the search for a node can stop.
	Healthy(gallery.NodeID) bool
	// Dial connects to whichever node of the cluster listens at the address.
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// Resolver looks up the host names of seeds. *net.Resolver implements it.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// Directory holds the addresses that other nodes have announced to this one. It is safe for concurrent use.
type Directory struct {
	o Options

	mu        sync.Mutex
	announced map[gallery.NodeID]string

	rejected sync.Once // limits the warning about this node's certificate
}

// New returns an empty directory; Run fills it.
func New(o Options) *Directory { return &Directory{o: o, announced: map[gallery.NodeID]string{}} }

// Address returns the address that a node announced last.
func (d *Directory) Address(id gallery.NodeID) (string, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	address, ok := d.announced[id]
	return address, ok
}

func (d *Directory) all() map[gallery.NodeID]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.announced)
}

// Record notes an address that a node has announced or was reached at.
func (d *Directory) Record(id gallery.NodeID, address string) {
	if id == d.o.Self {
		return
	}
	d.mu.Lock()
	previous, known := d.announced[id]
	d.announced[id] = address
	d.mu.Unlock()
	if known && previous != address {
		d.o.Log.Info("node has a new address", "peer", id, "address", address)
		d.o.Moved()
	}
}

// Run contacts every member once, and again while it is unhealthy, until ctx ends.
func (d *Directory) Run(ctx context.Context) error {
	for searches := 0; ; searches++ {
		d.search(ctx)
		if backoff.Sleep(ctx, searchBackoff.Ceiling(searches)) != nil {
			return nil
		}
	}
}

// search tries the known addresses of missing members, the seeds, and the addresses that those nodes suggest.
func (d *Directory) search(ctx context.Context) {
	r := &round{Directory: d}
	defer r.calls.Wait()
	members := d.o.Cluster.Members()
	useSeeds := len(members) == 0
	for _, member := range members {
		address, known := d.Address(member.ID)
		if member.ID == d.o.Self || known && d.o.Cluster.Healthy(member.ID) {
			continue
		}
		useSeeds = true
		r.contact(ctx, member.Address)
		if known {
			r.contact(ctx, address)
		}
	}
	if useSeeds || !d.o.Cluster.Healthy(d.o.Self) {
		for _, seed := range d.o.Seeds {
			r.calls.Go(func() { r.contactSeed(ctx, seed) })
		}
	}
}

// round contacts addresses concurrently, each at most once.
type round struct {
	*Directory
	calls sync.WaitGroup
	tried sync.Map
}

func (r *round) contact(ctx context.Context, address string) {
	if _, tried := r.tried.LoadOrStore(address, true); tried || address == r.o.Address {
		return
	}
	r.calls.Go(func() {
		reply, err := r.exchange(ctx, address)
		if err != nil {
			r.o.Log.Debug("address exchange failed", "address", address, "error", err)
			r.warnIfRejected(address, err)
			return
		}
		r.Record(reply.Node, reply.Address)
		// Second-hand addresses may be stale, so they are tried rather than recorded.
		for id, suggested := range reply.Others {
			if current, _ := r.Address(id); id != r.o.Self && suggested != current {
				r.contact(ctx, suggested)
			}
		}
	})
}

// warnIfRejected reports a TLS alert from a member.
func (d *Directory) warnIfRejected(address string, err error) {
	if alert := (*net.OpError)(nil); errors.As(err, &alert) && alert.Op == "remote error" {
		d.rejected.Do(func() {
			d.o.Log.Warn("a member rejects this node's certificate; if `loggia members` no longer lists this node, "+
				"stop it and delete its data directory", "address", address, "error", err)
		})
	}
}

func (r *round) contactSeed(ctx context.Context, seed string) {
	lookup, cancel := context.WithTimeout(ctx, r.o.Timeout)
	defer cancel()
	host, port, _ := net.SplitHostPort(seed) // validated with the configuration
	ips, err := r.o.Resolver.LookupHost(lookup, host)
	if err != nil && ctx.Err() == nil {
		r.o.Log.Warn("cannot resolve a cluster.join address", "address", seed, "error", err)
	}
	for _, ip := range ips {
		r.contact(ctx, net.JoinHostPort(ip, port))
	}
}
