package port

import (
	"context"
	"crypto/tls"
	"net"

	"loggia/cluster/pki"
)

// PeerConn is a connection from a verified node. It hides the *tls.Conn, which net/http would close because it has no
// handler for the negotiated protocol.
type PeerConn struct {
	net.Conn
	Node string // UUID, from the certificate
}

// peerListener wraps each connection in a PeerConn with the node's ID.
type peerListener struct{ *queue }

func (l peerListener) Accept() (net.Conn, error) {
	for {
		c, err := l.queue.Accept()
		if err != nil {
			return nil, err
		}
		if t, ok := c.(*tls.Conn); ok {
			if chain := t.ConnectionState().PeerCertificates; len(chain) > 0 {
				if n, err := pki.NodeOf(chain[0]); err == nil {
					return &PeerConn{c, n.ID}, nil
				}
			}
		}
		c.Close()
	}
}

type peerKey struct{}

// PeerContext is an http.Server's ConnContext for connections of Peers.
func PeerContext(ctx context.Context, c net.Conn) context.Context {
	if p, ok := c.(*PeerConn); ok {
		return context.WithValue(ctx, peerKey{}, p.Node)
	}
	return ctx
}

// PeerFrom returns the node whose connection a request came over.
func PeerFrom(ctx context.Context) (string, bool) {
	id, ok := ctx.Value(peerKey{}).(string)
	return id, ok
}
