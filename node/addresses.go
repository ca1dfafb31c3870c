package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"loggia/api/peer"
	"loggia/cluster/gossip"
	"loggia/cluster/port"
	"loggia/gallery"
	"loggia/node/discovery"
)

// dialTimeout limits a connection attempt to an address that may be out of date.
func (n *Node) dialTimeout() time.Duration { return max(2*time.Second, 4*n.config.Cluster.RTT) }

func (n *Node) newDirectory() *discovery.Directory {
	return discovery.New(discovery.Options{
		Self:     n.id.Node,
		Address:  n.config.Advertise,
		Seeds:    n.config.Cluster.Join,
		Timeout:  2 * n.dialTimeout(),
		Cluster:  searchedCluster{n},
		Resolver: net.DefaultResolver,
		Moved:    n.peers.CloseIdleConnections,
		Log:      n.logger("discovery"),
	})
}

// searchedCluster implements discovery.Cluster. It holds the node because the directory exists before Raft and gossip.
type searchedCluster struct{ n *Node }

func (c searchedCluster) Members() []*gallery.Node { return c.n.machine.View().Nodes("") }

func (c searchedCluster) Healthy(id gallery.NodeID) bool {
	_, hasLeader := c.n.raft.Leader()
	return hasLeader && c.n.gossip.State(string(id)) == gossip.IsAlive
}

func (c searchedCluster) Dial(ctx context.Context, address string) (net.Conn, error) {
	return c.n.port.Dial(ctx, port.ProtoPeer, address, "")
}

// formerMembers implements stores.FormerMembers.
type formerMembers struct{ n *Node }

func (f formerMembers) WhoSees(ctx context.Context, store gallery.StoreID, nonce string) string {
	ctx, cancel := context.WithTimeout(ctx, 2*f.n.dialTimeout())
	defer cancel()
	answers := make(chan string, len(f.n.id.Former))
	for _, address := range f.n.id.Former {
		go func() {
			member, err := f.ask(ctx, address, store, nonce)
			if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
				f.n.logger("stores").Info("a former member did not say whether it uses the store",
					"address", address, "id", store, "error", err)
			}
			answers <- member
		}()
	}
	for range f.n.id.Former {
		if member := <-answers; member != "" {
			return member
		}
	}
	return ""
}

func (f formerMembers) Caller() gallery.NodeID {
	if f.n.id.Visitor != nil {
		return f.n.id.Visitor.Node
	}
	return f.n.id.Node
}

func (f formerMembers) dial(ctx context.Context, address string) (conn net.Conn, node string, err error) {
	if f.n.id.Visitor == nil {
		return f.n.port.DialAny(ctx, port.ProtoPeer, address)
	}
	credentials, err := f.n.id.Visitor.Credentials(f.n.id.Cluster)
	if err != nil {
		return nil, "", err
	}
	return f.n.world.Network.DialAs(ctx, credentials, address)
}

// ask describes the node at address if it sees the probe. That node may have replaced the one in the backup.
func (f formerMembers) ask(ctx context.Context, address string, store gallery.StoreID, nonce string) (string, error) {
	conn, id, err := f.dial(ctx, address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if f.n.machine.View().Node(gallery.NodeID(id)) != nil {
		return "", nil // a member of the restored cluster has the address now
	}
	client := peer.NewClient(func(context.Context, gallery.NodeID) (net.Conn, error) { return conn, nil })
	defer client.Close()
	if seen, err := client.SeesStoreProbe(ctx, gallery.NodeID(id), store, nonce); err != nil || !seen {
		return "", err
	}
	return fmt.Sprintf("node %s at %s", id, address), nil
}

// addresses lists where a node may be, the most likely address first.
func (n *Node) addresses(id string) (candidates []string) {
	add := func(address string) {
		if address != "" && !slices.Contains(candidates, address) {
			candidates = append(candidates, address)
		}
	}
	announced, _ := n.directory.Address(gallery.NodeID(id))
	add(announced)
	if row := n.machine.View().Node(gallery.NodeID(id)); row != nil {
		add(row.Address)
	}
	n.starting.RLock()
	members := n.gossip
	log := n.raft
	n.starting.RUnlock()
	if members != nil {
		add(members.Member(id).Meta.Address)
	}
	if log != nil && len(candidates) == 0 {
		servers, _ := log.servers() // fails only during shutdown
		for _, server := range servers {
			if server.ID == id {
				add(server.Address)
			}
		}
	}
	return candidates
}

// address returns the most likely address of a node.
func (n *Node) address(id string) (string, bool) {
	if candidates := n.addresses(id); len(candidates) > 0 {
		return candidates[0], true
	}
	return "", false
}

func (n *Node) dialPeer(ctx context.Context, id gallery.NodeID) (net.Conn, error) {
	address, ok := n.address(string(id))
	if !ok {
		return nil, &gallery.Error{
			Kind:     gallery.ErrUnavailable,
			Op:       "call node",
			Resource: string(id),
			Message:  "its address is unknown",
		}
	}
	return n.history.DialPeer(ctx, id, address, func(ctx context.Context) (net.Conn, error) {
		return n.dial(ctx, port.ProtoPeer, address, string(id))
	})
}

// dial connects to a node at address, or at another one known for it. The certificate proves which node it is.
func (n *Node) dial(ctx context.Context, proto, address, id string) (net.Conn, error) {
	if byIP := n.gossipEndpoint(id, address); byIP != "" {
		for _, candidate := range []string{address, byIP} {
			if conn, err := n.dialBriefly(ctx, proto, candidate, id); err == nil {
				return conn, nil
			}
		}
	}
	fallbacks := slices.DeleteFunc(n.addresses(id), func(other string) bool { return other == address })
	if len(fallbacks) == 0 {
		return n.port.Dial(ctx, proto, address, id)
	}
	var errs []error
	for _, candidate := range append([]string{address}, fallbacks...) {
		conn, err := n.dialBriefly(ctx, proto, candidate, id)
		if err == nil {
			if candidate != address {
				n.directory.Record(gallery.NodeID(id), candidate)
			}
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func (n *Node) dialBriefly(ctx context.Context, proto, address, id string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, n.dialTimeout())
	defer cancel()
	return n.port.Dial(ctx, proto, address, id)
}

// gossipEndpoint replaces the host name in a live node's address by the IP from which it gossips, or returns "". DNS
// caches keep the IP of a replaced pod for 30 seconds.
func (n *Node) gossipEndpoint(id, address string) string {
	n.starting.RLock()
	members := n.gossip
	n.starting.RUnlock()
	host, port, err := net.SplitHostPort(address)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP == nil || members == nil {
		return ""
	}
	if member := members.Member(id); member.State == gossip.IsAlive {
		return net.JoinHostPort(member.Host, port)
	}
	return ""
}
