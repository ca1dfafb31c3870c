package port

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"
)

func TestProxyProtocol(t *testing.T) {
	const (
		version1  = "PROXY TCP4 192.0.2.1 192.0.2.2 4711 443\r\n"
		signature = "\r\n\r\n\x00\r\nQUIT\n"
		version2  = signature + "\x21\x11\x00\x0c\xc0\x00\x02\x01\xc0\x00\x02\x02\x12\x67\x01\xbb"
	)
	n := newNode(t, newCA(t, "c1"), "c1", "a")
	roots := x509.NewCertPool()
	roots.AddCert(n.cred.CA)
	for name, c := range map[string]struct {
		trusted      bool
		header, want string // an empty want: the handshake fails
	}{
		"version 1":    {true, version1, "192.0.2.1"},
		"version 2":    {true, version2, "192.0.2.1"},
		"health check": {true, signature + "\x20\x00\x00\x00", "127.0.0.1"},
		"no header":    {true, "", "127.0.0.1"},
		"malformed":    {true, "PROXY TCP4 nonsense\r\n", ""},
		"untrusted":    {false, version2, "127.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := Listen(t.Context(), "127.0.0.1:0", Options{Credentials: func() Credentials { return n.cred },
				Now: time.Now, Log: slog.New(slog.DiscardHandler), TrustedProxy: func(net.Addr) bool { return c.trusted }})
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			conn, err := net.Dial("tcp", p.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			io.WriteString(conn, c.header)
			err = tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}).HandshakeContext(t.Context())
			if (err != nil) != (c.want == "") {
				t.Fatalf("handshake: %v", err)
			} else if err != nil {
				return
			}
			accepted, err := p.Clients().Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer accepted.Close()
			if host, _, _ := net.SplitHostPort(accepted.RemoteAddr().String()); host != c.want {
				t.Errorf("the client is %s, want %s", host, c.want)
			}
		})
	}
}
