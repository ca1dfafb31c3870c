package consensus

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"loggia/internal/logbridge"
)

// join returns the Raft address "id@host:port". It includes the ID because Raft dials by address alone, and the dialer
// must verify the peer's identity (S7).
func join(id, addr string) raft.ServerAddress { return raft.ServerAddress(id + "@" + addr) }

// hostPort strips the node ID from a Raft address.
func hostPort(a raft.ServerAddress) string {
	if _, addr, ok := strings.Cut(string(a), "@"); ok {
		return addr
	}
	return string(a)
}

// Transport settings. More than one append in flight can stall replication to a follower forever (hashicorp/raft#612).
const (
	appendTimeout = 10 * time.Second
	connections   = 3 // pool size per node
	oneInFlight   = 1
)

// StreamTransport returns a Transport that accepts connections from l and opens them with dial.
func StreamTransport(l net.Listener, dial Dialer) Transport {
	return func(o Options) (raft.Transport, io.Closer, error) {
		s := &stream{
			Listener: l,
			dial:     dial,
			self:     address(join(o.NodeID, o.Address)),
			spares:   spares{conns: map[raft.ServerAddress][]net.Conn{}},
			accepted: accepted{conns: map[*acceptedConn]bool{}},
		}
		s.running, s.abort = context.WithCancel(context.Background())

		find := provider{o.Addresses}
		t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:                s,
			MaxPool:               connections,
			MaxRPCsInFlight:       oneInFlight,
			Timeout:               appendTimeout,
			Logger:                logbridge.HC(o.Logger),
			ServerAddressProvider: find,
		})
		o.notifier.transport = t

		st := &streamTransport{
			NetworkTransport: t,
			stream:           s,
			find:             find,
			acceptTimeout:    acceptTimeout(o.RTT),
			notifier:         o.notifier,
			batching:         o.batching,
			progress:         o.progress,
			status:           o.status,
			inbox:            newInbox(t.Consumer(), o.status, o.progress),
		}
		return st, st, nil
	}
}

// If the transport lacked this interface, Raft would disable pre-votes with only a warning.
var _ raft.WithPreVote = (*streamTransport)(nil)

// streamTransport is raft's transport and the stream below it.
type streamTransport struct {
	*raft.NetworkTransport
	stream        *stream
	find          provider
	acceptTimeout time.Duration
	notifier      *notifier
	batching      *batching
	progress      *progress
	status        raftStatus
	inbox         *inbox
}

// Consumer implements raft.Transport.
func (t *streamTransport) Consumer() <-chan raft.RPC { return t.inbox.requests }

// SetHeartbeatHandler implements raft.Transport. It never calls Raft's handler: see inbox.
func (t *streamTransport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.inbox.heartbeat)
}

// AppendEntries implements raft.Transport.
func (t *streamTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := t.appendInParts(id, target, args, resp)
	if err == nil && resp.Success {
		t.notifier.acknowledged(id, target, args)
		t.batching.pause(t.stream.running, id, args)
	}
	return err
}

// Close also closes all connections, which Raft would leave open until the peer closes them.
func (t *streamTransport) Close() error {
	err := t.NetworkTransport.Close()
	t.inbox.close()
	t.CloseStreams()
	t.stream.spares.close()
	t.stream.accepted.close()
	return err
}

// warm implements warmer.
func (t *streamTransport) warm(ctx context.Context, id string) error {
	a, err := t.find.ServerAddr(raft.ServerID(id))
	if err != nil {
		return err
	}
	for range t.stream.spares.missing(a) {
		c, err := t.stream.connect(ctx, a)
		if err != nil {
			return err
		}
		t.stream.spares.put(a, c)
	}
	return nil
}

type stream struct {
	net.Listener
	dial     Dialer
	self     address
	spares   spares
	accepted accepted
	running  context.Context // outbound connections and dials end with it
	abort    context.CancelFunc
}

// outboundConn is a connection that the stream closes when it is aborted.
type outboundConn struct {
	net.Conn
	unregister func() bool
}

func (c outboundConn) Close() error {
	c.unregister()
	return c.Conn.Close()
}

// Dial implements raft.StreamLayer.
func (s *stream) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c := s.spares.take(a)
	if c == nil {
		ctx, cancel := context.WithTimeout(s.running, timeout)
		defer cancel()
		var err error
		if c, err = s.connect(ctx, a); err != nil {
			return nil, err
		}
	}
	return outboundConn{c, context.AfterFunc(s.running, func() { c.Close() })}, nil
}

func (s *stream) connect(ctx context.Context, a raft.ServerAddress) (net.Conn, error) {
	id, addr, ok := strings.Cut(string(a), "@")
	if !ok {
		return nil, fmt.Errorf("raft address %q has no node id", a)
	}
	return s.dial(ctx, addr, id)
}

// Addr returns the address that Raft advertises for this node.
func (s *stream) Addr() net.Addr { return s.self }

type address string

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return string(a) }

// provider finds nodes that have moved.
type provider struct {
	find func(string) (string, bool)
}

// ServerAddr implements raft.ServerAddressProvider.
func (p provider) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if p.find != nil {
		if addr, ok := p.find(string(id)); ok {
			return join(string(id), addr), nil
		}
	}
	return "", fmt.Errorf("address of node %s is unknown", id)
}
