package port

import (
	"net"

	"github.com/pires/go-proxyproto"
)

// withProxyHeader consumes the PROXY protocol header (version 1 or 2) with which a connection may begin. Only a trusted
// proxy's header changes the remote address. It is read as part of the TLS handshake, and under the same timeout.
func (p *Port) withProxyHeader(c net.Conn) net.Conn {
	if p.o.TrustedProxy == nil {
		return c
	}
	policy := proxyproto.IGNORE
	if p.o.TrustedProxy(c.RemoteAddr()) {
		policy = proxyproto.USE
	}
	return proxyproto.NewConn(c, proxyproto.WithPolicy(policy), proxyproto.SetReadHeaderTimeout(0))
}
