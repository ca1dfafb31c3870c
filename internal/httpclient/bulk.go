package httpclient

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"
)

// ProtoDeferrable is an ALPN name that is offered beside http/1.1 and never selected. It tells a node that the client
// will try again if the handshake is refused.
const ProtoDeferrable = "loggia-deferrable"

// DeferrableHeader says the same of a request.
const DeferrableHeader = "Loggia-Deferrable"

// ErrDeferred means that a node has refused a deferrable handshake.
var ErrDeferred = errors.New("the node is probably busy with other hosts")

type deferrableKey struct{}

// Deferrable marks the connections that a Bulk transport opens for the requests of a context.
func Deferrable(ctx context.Context) context.Context {
	return context.WithValue(ctx, deferrableKey{}, true)
}

// IsDeferrable reports whether ctx comes from Deferrable.
func IsDeferrable(ctx context.Context) bool { return ctx.Value(deferrableKey{}) != nil }

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// dialTLS returns an http.Transport.DialTLSContext for HTTP/1.1, whose connections do not copy request bodies and
// buffer reads of responses. The server name defaults to the address's host.
func dialTLS(dial dialFunc, conf *tls.Config, timeout time.Duration) dialFunc {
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
		deferrable := IsDeferrable(ctx)
		if deferrable {
			own.NextProtos = append(own.NextProtos, ProtoDeferrable)
		}
		if own.ServerName == "" {
			own.ServerName = host
		}

		t := tls.Client(newBufferedConn(c), own)
		if err := handshake(ctx, t, timeout); err != nil {
			c.Close()
			if deferrable && strings.HasSuffix(err.Error(), "remote error: tls: internal error") { // the alert's type is not exported
				err = fmt.Errorf("%w: %w", ErrDeferred, err)
			}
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

var errLonger = errors.New("body exceeds its declared length")

// conn wraps a TLS connection to add ReadFrom, which net/http uses to send request bodies.
type conn struct{ *tls.Conn }

// ReadFrom implements io.ReaderFrom. net/http calls it after the header, with the body limited to its Content-Length.
// If the body implements io.WriterTo, it is encrypted directly from its memory instead of being copied through a 32 KiB
// buffer.
func (c *conn) ReadFrom(r io.Reader) (int64, error) {
	if l, ok := r.(*io.LimitedReader); ok {
		if body, ok := l.R.(io.WriterTo); ok {
			to := &limited{c.Conn, l.N}
			n, err := body.WriteTo(to)
			l.N = to.left
			return n, err
		}
	}
	return io.Copy(c.Conn, r)
}

// limited is a writer that accepts at most left bytes.
type limited struct {
	w    io.Writer
	left int64
}

func (l *limited) Write(b []byte) (int, error) {
	fit := b[:min(int64(len(b)), l.left)]
	n, err := l.w.Write(fit)
	l.left -= int64(n)
	if err == nil && n < len(b) {
		err = errLonger
	}
	return n, err
}

// readAhead is the size of a connection's read buffer. TLS reads one record at a time, and some services send 4 KiB
// records, so system calls would dominate. Buffers above 64 KiB were no faster.
const readAhead = 64 << 10

// bufferedConn is a connection with a read buffer.
type bufferedConn struct {
	net.Conn
	buffered *bufio.Reader
}

func newBufferedConn(c net.Conn) *bufferedConn {
	return &bufferedConn{c, bufio.NewReaderSize(c, readAhead)}
}

func (a *bufferedConn) Read(b []byte) (int, error) { return a.buffered.Read(b) }
