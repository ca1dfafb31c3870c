package consensus

import (
	"net"
	"sync"
)

// Accept implements raft.StreamLayer.
func (s *stream) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return s.accepted.keep(c), nil
}

// accepted tracks inbound connections, so that they can be closed on shutdown.
type accepted struct {
	mu     sync.Mutex
	conns  map[*acceptedConn]bool
	closed bool
}

type acceptedConn struct {
	net.Conn
	owner *accepted
}

func (a *accepted) keep(c net.Conn) net.Conn {
	k := &acceptedConn{c, a}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		c.Close()
		return k
	}
	a.conns[k] = true
	return k
}

func (c *acceptedConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.conns, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

func (a *accepted) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	for k := range a.conns {
		_ = k.Conn.Close() // Raft may have closed it already
	}
	clear(a.conns)
}
