package port

import (
	"crypto/tls"
	"net"
	"syscall"
)

// zone says how close the process was to its limit on open files when it accepted a connection. The kernel always hands
// out the lowest free descriptor, so the connection's own number shows that.
type zone int

const (
	roomy    zone = iota
	crowded       // the connection is served, but should not stay open
	reserved      // the descriptor is kept for the node's own files, and the connection is closed
)

// The reserved and the crowded zone are each an eighth of the limit, within these bounds.
const minZone, maxZone = 12, 512

func zoneOf(c net.Conn, limit int) zone {
	socket, ok := c.(syscall.Conn)
	if !ok || limit == 0 {
		return roomy
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return roomy
	}

	left := limit
	_ = raw.Control(func(fd uintptr) { left -= int(fd) }) // fails only for a closed connection
	size := min(maxZone, max(minZone, limit/8))
	switch {
	case left <= size:
		return reserved
	case left <= 2*size:
		return crowded
	}
	return roomy
}

// Crowded reports whether a connection from the Clients or Peers listener was accepted while the process was close to
// its limit on open files. The caller should serve such a connection, but not keep it open.
func Crowded(c net.Conn) bool {
	if peer, ok := c.(*PeerConn); ok {
		c = peer.Conn
	}
	t, ok := c.(*tls.Conn)
	if !ok {
		return false
	}
	below, ok := t.NetConn().(*batchingConn)
	return ok && below.crowded
}

// Socket returns the socket below a connection from the Clients listener, for setting its options. It returns nil if
// there is none.
func Socket(c net.Conn) syscall.Conn {
	if t, ok := c.(*tls.Conn); ok {
		if below, ok := t.NetConn().(*batchingConn); ok {
			return below.socket
		}
	}
	return nil
}
