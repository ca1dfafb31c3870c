// Package bulk dials TLS connections that are tuned for large HTTP bodies. It avoids copying request bodies, and
// buffers reads of responses.
package bulk

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"
)

// Dial connects without TLS, as http.Transport.DialContext.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// TLS returns an http.Transport.DialTLSContext for HTTP/1.1. It connects with dial and limits the handshake to timeout.
// The server name defaults to the address's host.
func TLS(dial Dial, conf *tls.Config, timeout time.Duration) Dial {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, fmt.Errorf("dial TLS: %w", err)
		}
		c, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		own := conf.Clone()
		own.NextProtos = []string{"http/1.1"}
		if own.ServerName == "" {
			own.ServerName = host
		}
		t := tls.Client(newBufferedConn(c), own)
		if err := handshake(ctx, t, timeout); err != nil {
			c.Close()
			return nil, err
		}
		return &conn{t}, nil
	}
}

// handshake performs the TLS handshake. Its timeout is not a context deadline, which callers would mistake for their
// own.
func handshake(ctx context.Context, t *tls.Conn, timeout time.Duration) error {
	if err := t.SetDeadline(time.Now().Add(timeout)); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	if err := t.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	return t.SetDeadline(time.Time{})
}
