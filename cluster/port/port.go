// Package port implements a node's single TLS port. It separates client, Raft and peer connections by ALPN.
package port

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pires/go-proxyproto"

	"loggia/cluster/pki"
	"loggia/internal/backoff"
	"loggia/internal/httpclient"
)

// The protocols (ALPN, RFC 7301). Clients speak h2 or http/1.1.
const (
	ProtoRaft = "loggia-raft"
	ProtoPeer = "loggia-peer"
	// ProtoHistory is for nodes that may no longer accept each other's certificates. See Options.ServeHistory.
	ProtoHistory = "loggia-history"

	protoH1 = "http/1.1"
	protoH2 = "h2"
)

// Limits for connections that have not completed the handshake.
const (
	handshakeTimeout = 10 * time.Second
	maxPending       = 2048 // larger than the Intake's queues, so that admitted handshakes can finish
)

// Credentials are a node's certificate and trusted CAs. They may change while the port is open.
type Credentials struct {
	Cert    tls.Certificate // the node's certificate, followed by the CA
	CA      *x509.Certificate
	Cluster string
	// OtherCAs are trusted in addition to CA during a rotation.
	OtherCAs []*x509.Certificate
}

// Options configures a Port.
type Options struct {
	Credentials func() Credentials
	Expelled    func(node string) bool // if set, reports removed nodes, which are rejected despite a valid certificate
	Now         func() time.Time
	Log         *slog.Logger
	Network     Network
	// CertificateFor selects the certificate for an HTTP client. If it is nil or returns nil, the node's is used.
	CertificateFor func(*tls.ClientHelloInfo) *tls.Certificate
	// NodeHello, if set, is called when a client asks for a node protocol, before it has proven who it is.
	NodeHello func(from net.Addr)
	// TrustedProxy, if set, enables the PROXY protocol. It reports whether a peer is a trusted proxy. The header of any
	// other peer is ignored.
	TrustedProxy func(peer net.Addr) bool
	// Intake, if set, limits the rate of TLS handshakes with HTTP clients. Handshakes with other nodes never wait.
	Intake Intake
	// Descriptors, if set, returns the process's current limit on open files, or 0. The port then reserves the last
	// descriptors for the node's own files, and calls OnCrowded for each connection that arrives in or near that reserve.
	// OnCrowded must not block.
	Descriptors func() int
	OnCrowded   func()
	// ServeHistory, if set, serves a connection of ProtoHistory, and must authenticate the client. The connection counts
	// as a pending handshake, and is closed when the function returns or its context ends.
	ServeHistory func(context.Context, *tls.Conn)
}

// Intake is the admission control for TLS handshakes. It can delay a handshake before its key exchange, or refuse it. A
// handshake is deferrable if the client will try again after a refusal, as an agent that polls does.
type Intake interface {
	AdmitHandshake(ctx context.Context, deferrable bool) error
}

// Network opens connections. The zero value uses the operating system's TCP.
type Network struct {
	Listen func(ctx context.Context, addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
}

// keepAlive detects a dead peer in about 35 seconds.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 4}

func (n Network) listen(ctx context.Context, addr string) (net.Listener, error) {
	if n.Listen != nil {
		return n.Listen(ctx, addr)
	}
	return (&net.ListenConfig{KeepAliveConfig: keepAlive}).Listen(ctx, "tcp", addr)
}

func (n Network) dial(ctx context.Context, addr string) (net.Conn, error) {
	if n.Dial != nil {
		return n.Dial(ctx, addr)
	}
	return (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext(ctx, "tcp", addr)
}

// Accepts reports whether any process accepts connections at addr.
func (n Network) Accepts(ctx context.Context, addr string) bool {
	c, err := n.dial(ctx, addr)
	if err == nil {
		c.Close()
	}
	return err == nil
}

// DialHistory opens a connection of ProtoHistory. It verifies no certificate, so the caller must authenticate the server.
func (n Network) DialHistory(ctx context.Context, addr string) (*tls.Conn, error) {
	c, err := n.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	t := tls.Client(c, &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{ProtoHistory}, InsecureSkipVerify: true})
	if err := t.HandshakeContext(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return t, nil
}

// Port is an open port. It is safe for concurrent use.
type Port struct {
	o       Options
	ln      net.Listener
	tls     *tls.Config // holds and rotates the keys of session tickets
	clients *queue
	raft    *queue
	peers   *queue

	stop context.CancelFunc
	work sync.WaitGroup

	acceptFailure atomic.Pointer[acceptFailure]
}

// Listen opens the port at addr.
func Listen(ctx context.Context, addr string, o Options) (*Port, error) {
	ln, err := o.Network.listen(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p := &Port{o: o, ln: ln, stop: cancel}
	p.tls = p.serverConfig()
	p.clients = newQueue(ctx, ln.Addr())
	p.raft = newQueue(ctx, ln.Addr())
	p.peers = newQueue(ctx, ln.Addr())
	p.work.Go(func() { p.accept(ctx) })
	return p, nil
}

// Addr is where the port listens.
func (p *Port) Addr() net.Addr { return p.ln.Addr() }

// Clients returns the listener for API clients. It yields *tls.Conn values that have negotiated h2 or http/1.1.
func (p *Port) Clients() net.Listener { return p.clients }

// Raft returns the listener for Raft connections from verified nodes.
func (p *Port) Raft() net.Listener { return p.raft }

// Peers returns the listener for peer connections from verified nodes. It yields *PeerConn values.
func (p *Port) Peers() net.Listener { return peerListener{p.peers} }

// Close stops listening and aborts pending handshakes. Accepted connections stay open.
func (p *Port) Close() error {
	p.stop()
	err := p.ln.Close()
	p.work.Wait()
	return err
}

type acceptFailure struct {
	err error
	at  time.Time
}

// AcceptError returns why the port failed to accept a connection within the last 30 seconds, or nil.
func (p *Port) AcceptError() error {
	if f := p.acceptFailure.Load(); f != nil && time.Since(f.at) < 30*time.Second {
		return f.err
	}
	return nil
}

func (p *Port) accept(ctx context.Context) {
	waiting := &pending{max: maxPending}
	for {
		c, err := p.ln.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			p.acceptFailure.Store(&acceptFailure{err, time.Now()})
			p.o.Log.Warn("accept failed", "error", err)
			if backoff.Sleep(ctx, 50*time.Millisecond) != nil { // probably out of file descriptors
				return
			}
			continue
		}

		zone := roomy
		if p.o.Descriptors != nil {
			zone = zoneOf(c, p.o.Descriptors())
		}
		if zone != roomy && p.o.OnCrowded != nil {
			p.o.OnCrowded()
		}
		if zone == reserved {
			p.refuse(c)
			continue
		}

		ctx, abort := context.WithCancel(ctx)
		done := waiting.add(abortingConn{c, abort})
		p.work.Go(func() {
			defer abort()
			defer done()
			p.dispatch(ctx, c, zone == crowded)
		})
	}
}

// refuse closes a connection that has taken a reserved descriptor.
func (p *Port) refuse(c net.Conn) {
	c.Close()
	if p.AcceptError() == nil {
		p.o.Log.Warn("refusing connections to keep descriptors for the node's files; raise LimitNOFILE", "limit", p.o.Descriptors())
	}
	p.acceptFailure.Store(&acceptFailure{fmt.Errorf("accept: %w", syscall.EMFILE), time.Now()})
}

// dispatch performs the handshake and passes the connection to the listener for its protocol.
func (p *Port) dispatch(ctx context.Context, c net.Conn, crowded bool) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	batching := newBatchingConn(p.withProxyHeader(c))
	batching.crowded = crowded
	batching.socket, _ = c.(syscall.Conn)
	t := tls.Server(batching, p.tls)
	if err := t.HandshakeContext(ctx); err != nil {
		p.o.Log.Debug("handshake failed", "from", c.RemoteAddr().String(), "error", err)
		c.Close()
		return
	}
	q := p.clients
	switch t.ConnectionState().NegotiatedProtocol {
	case ProtoRaft:
		q = p.raft
	case ProtoPeer:
		q = p.peers
	case ProtoHistory:
		defer c.Close()
		defer context.AfterFunc(ctx, func() { c.Close() })()
		p.o.ServeHistory(ctx, t)
		return
	case protoH2:
		batching.enable()
	}
	if !q.enqueue(ctx, t) {
		t.Close()
	}
}

// serverConfig requires a client certificate if the client offers a node protocol, and none otherwise.
func (p *Port) serverConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
			cr := p.o.Credentials()
			conf := &tls.Config{
				MinVersion:   tls.VersionTLS12,
				Certificates: []tls.Certificate{cr.Cert},
				NextProtos:   []string{protoH2, protoH1},
			}

			for _, proto := range h.SupportedProtos {
				if proto == ProtoRaft || proto == ProtoPeer {
					if p.o.NodeHello != nil {
						p.o.NodeHello(h.Conn.RemoteAddr())
					}
					conf.NextProtos = []string{proto}
					conf.MinVersion = tls.VersionTLS13
					conf.SessionTicketsDisabled = true // a ticket would be unsolicited data on an idle spare connection
					conf.ClientAuth = tls.RequireAnyClientCert
					conf.VerifyConnection = p.verify(cr, x509.ExtKeyUsageClientAuth, "")
					return conf, nil
				}
			}

			if p.o.ServeHistory != nil && slices.Contains(h.SupportedProtos, ProtoHistory) {
				conf.NextProtos = []string{ProtoHistory}
				conf.MinVersion = tls.VersionTLS13
				conf.SessionTicketsDisabled = true
				return conf, nil
			}

			if p.o.Intake != nil {
				deferrable := slices.Contains(h.SupportedProtos, httpclient.ProtoDeferrable)
				if err := p.o.Intake.AdmitHandshake(h.Context(), deferrable); err != nil {
					return nil, err
				}
			}

			if p.o.CertificateFor != nil {
				if cert := p.o.CertificateFor(h); cert != nil {
					conf.Certificates = []tls.Certificate{*cert}
				}
			}
			p.allowResumption(conf)
			return conf, nil
		},
	}
}

// certified returns the node that the peer's certificate names, if a CA of the cluster has issued it.
func (p *Port) certified(cr Credentials, usage x509.ExtKeyUsage, s tls.ConnectionState) (pki.Node, error) {
	authorities := append([]*x509.Certificate{cr.CA}, cr.OtherCAs...)
	return pki.VerifyAny(s.PeerCertificates, authorities, cr.Cluster, usage, p.o.Now())
}

// verify returns a check that accepts only the node want, or any node of the cluster if want is empty.
func (p *Port) verify(cr Credentials, usage x509.ExtKeyUsage, want string) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		n, err := p.certified(cr, usage, s)
		if err == nil && want != "" && n.ID != want {
			err = fmt.Errorf("%w: is node %s, want %s", pki.ErrPeer, n.ID, want)
		}
		if err == nil && p.o.Expelled != nil && p.o.Expelled(n.ID) {
			err = fmt.Errorf("%w: node %s was removed from the cluster", pki.ErrPeer, n.ID)
		}
		return err
	}
}

// Dial connects to a node with one of the node protocols and verifies its identity (invariant S7 in
// docs/development/invariants.md). It returns a *tls.Conn.
func (p *Port) Dial(ctx context.Context, proto, addr, node string) (net.Conn, error) {
	cr := p.o.Credentials()
	return p.dial(ctx, proto, addr, node, cr, p.verify(cr, x509.ExtKeyUsageServerAuth, node))
}

// DialAny connects to whichever node has a certificate of the cluster at addr, and returns its id. Unlike Dial, it
// accepts a node that was removed, so the caller must not treat it as a member.
func (p *Port) DialAny(ctx context.Context, proto, addr string) (conn net.Conn, node string, err error) {
	cr := p.o.Credentials()
	conn, err = p.dial(ctx, proto, addr, "", cr, func(s tls.ConnectionState) error {
		n, err := p.certified(cr, x509.ExtKeyUsageServerAuth, s)
		node = n.ID
		return err
	})
	return conn, node, err
}

// DialAs is Port.DialAny with ProtoPeer, for a program that has a node's credentials and no port.
func (n Network) DialAs(ctx context.Context, cr Credentials, addr string) (conn net.Conn, node string, err error) {
	p := Port{o: Options{Credentials: func() Credentials { return cr }, Now: time.Now, Network: n}}
	return p.DialAny(ctx, ProtoPeer, addr)
}

func (p *Port) dial(
	ctx context.Context, proto, addr, node string, cr Credentials, verify func(tls.ConnectionState) error,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	c, err := p.o.Network.dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("dial node %s: %w", node, err)
	}
	t := tls.Client(c, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{proto},
		Certificates:       []tls.Certificate{cr.Cert},
		InsecureSkipVerify: true, // VerifyConnection checks the node ID instead of the host name
		VerifyConnection:   verify,
	})
	if err := t.HandshakeContext(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("dial node %s at %s: %w", node, addr, err)
	}
	return t, nil
}

// ConfigureHTTP configures a server for the listeners Clients and Peers. Their connections have completed the TLS
// handshake, and the server must speak the negotiated protocol, including HTTP/2.
func ConfigureHTTP(s *http.Server) {
	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	s.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{protoH2, protoH1}}
}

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
