package consensus

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// perNode is the number of spare connections per node. A new leader needs one each for votes, heartbeats and appends.
const perNode = 3

// spares holds idle connections to other nodes. Raft dials on demand, so without them each connection would add two
// round trips to an election.
type spares struct {
	mu     sync.Mutex
	conns  map[raft.ServerAddress][]net.Conn
	closed bool
}

// take returns a live spare connection to a node, or nil.
func (s *spares) take(a raft.ServerAddress) net.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pruneLocked(a)
	list := s.conns[a]
	if len(list) == 0 {
		return nil
	}
	s.conns[a] = list[1:]
	return list[0]
}

// missing returns how many more spare connections to a node are needed.
func (s *spares) missing(a raft.ServerAddress) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pruneLocked(a)
	return perNode - len(s.conns[a])
}

// pruneLocked drops the connections that the peer has closed.
func (s *spares) pruneLocked(a raft.ServerAddress) {
	s.conns[a] = slices.DeleteFunc(s.conns[a], func(c net.Conn) bool {
		if alive(c) {
			return false
		}
		c.Close()
		return true
	})
}

// put keeps a connection for later.
func (s *spares) put(a raft.ServerAddress, c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.conns[a]) >= perNode {
		c.Close()
		return
	}
	s.conns[a] = append(s.conns[a], c)
}

func (s *spares) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, list := range s.conns {
		for _, c := range list {
			_ = c.Close() // it was never used
		}
	}
	clear(s.conns)
}

// alive reports whether an idle connection is still usable, by peeking at its socket. There must be nothing to read,
// because the only thing that a peer sends before a request is a close notification.
func alive(c net.Conn) bool {
	t, ok := c.(*tls.Conn)
	if !ok {
		return true
	}
	if simulated, ok := t.NetConn().(interface{ Idle() bool }); ok {
		return simulated.Idle()
	}
	tcp, ok := t.NetConn().(*net.TCPConn)
	if !ok {
		return true
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	good := false
	err = raw.Control(func(fd uintptr) { good = socketIdle(fd) })
	return err == nil && good
}

// warmTimeout limits one call of Warm.
const warmTimeout = 5 * time.Second

// warmer is a transport that keeps spare connections.
type warmer interface {
	warm(ctx context.Context, id string) error
}

// Warm opens the missing spare connections to all other voters, and returns when every voter has been tried. It does
// nothing on a non-voter, which never dials.
func (n *Node) Warm(ctx context.Context) error {
	w, ok := n.transport.(warmer)
	if !ok {
		return nil
	}
	servers, err := n.Servers()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(servers, func(s Server) bool { return s.ID == n.o.NodeID && s.Voter }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, warmTimeout)
	defer cancel()
	errs := make([]error, len(servers))
	var work sync.WaitGroup
	for i, s := range servers {
		if s.Voter && s.ID != n.o.NodeID {
			work.Go(func() { errs[i] = w.warm(ctx, s.ID) })
		}
	}
	work.Wait()
	return errors.Join(errs...)
}
