// Package longpoll holds HTTP/1.1 requests that wait, without the buffers and the large stack that net/http keeps for
// each connection. It takes the connection from the server, and returns it when the next request begins.
package longpoll

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"slices"
	"time"
)

// IdleTimeout is how long a connection stays open between two requests.
const IdleTimeout = 5 * time.Minute

const writeTimeout = time.Minute

// A Step either responds and returns nil, or returns a function that blocks until the Step should run again. ctx is
// the same for each run, and ends when the client has left or the response is sent.
type Step func(ctx context.Context, w http.ResponseWriter) (wait func())

// Pool holds connections. It is also a listener that yields them again, which their server must serve.
type Pool struct {
	addr     net.Addr
	log      *slog.Logger
	returned chan net.Conn
	ctx      context.Context
	cancel   context.CancelFunc
}

// NewPool returns a Pool for the server at addr.
func NewPool(addr net.Addr, log *slog.Logger) *Pool {
	ctx, cancel := context.WithCancel(context.Background())
	return &Pool{addr: addr, log: log, returned: make(chan net.Conn), ctx: ctx, cancel: cancel}
}

// Accept returns a connection on which a request has begun.
func (p *Pool) Accept() (net.Conn, error) {
	select {
	case c := <-p.returned:
		return c, nil
	case <-p.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close closes the held connections.
func (p *Pool) Close() error { p.cancel(); return nil }

func (p *Pool) Addr() net.Addr { return p.addr }

// Serve runs step until it has responded to a request whose body was read. It may return earlier, and the response
// then bypasses the wrappers of w. With other protocols than HTTP/1, the request waits in its handler.
func (p *Pool) Serve(w http.ResponseWriter, r *http.Request, step Step) {
	taken, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		for wait := step(ctx, w); wait != nil; wait = step(ctx, w) {
			wait()
		}
		return
	}
	c, ok := taken.(*conn)
	if !ok {
		c = &conn{Conn: taken}
	}
	pipelined, _ := buffered.Peek(buffered.Reader.Buffered())
	c.unread = slices.Concat(pipelined, c.unread)
	ctx, cancel := context.WithCancel(p.ctx)
	go p.awaitRequest(ctx, c, cancel)
	out := &response{conn: c, header: w.Header(), status: http.StatusOK, last: r.Close || !r.ProtoAtLeast(1, 1)}
	p.run(ctx, cancel, out, step)
}

// run runs step once. Each wait gets a new goroutine, whose stack has not grown.
func (p *Pool) run(ctx context.Context, done func(), out *response, step Step) {
	defer func() {
		if cause := recover(); cause != nil { // as net/http does
			p.log.Error("panic in a long poll", "cause", cause, "stack", string(debug.Stack()))
			out.conn.Close()
			done()
		}
	}()
	if wait := step(ctx, out); wait != nil {
		go func() { wait(); p.run(ctx, done, out, step) }()
		return
	}
	if ctx.Err() != nil || out.send() != nil || out.last {
		out.conn.Close()
	}
	done()
}

// awaitRequest returns a connection to the server once ctx has ended and the next request begins. It calls left if
// the connection ends first.
func (p *Pool) awaitRequest(ctx context.Context, c *conn, left func()) {
	defer context.AfterFunc(p.ctx, func() { c.Close() })()
	first := make([]byte, 1)
	if n, _ := c.Read(first); n > 0 {
		c.unread = append(first, c.unread...)
		<-ctx.Done()
		select {
		case p.returned <- c:
			return
		case <-p.ctx.Done():
		}
	}
	left()
	c.Close()
}

// conn is a connection with the bytes that were read ahead.
type conn struct {
	net.Conn
	unread []byte
}

func (c *conn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// response is an http.ResponseWriter that buffers the body.
type response struct {
	bytes.Buffer
	conn   *conn
	header http.Header
	status int
	last   bool // on its connection
}

func (r *response) Header() http.Header    { return r.header }
func (r *response) WriteHeader(status int) { r.status = status }

func (r *response) send() error {
	r.header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	message := http.Response{StatusCode: r.status, ProtoMajor: 1, ProtoMinor: 1, Header: r.header, Close: r.last,
		ContentLength: int64(r.Len()), Body: io.NopCloser(&r.Buffer)}
	encoded := bytes.NewBuffer(make([]byte, 0, r.Len()+2*bytes.MinRead))
	if err := message.Write(encoded); err != nil {
		return err
	}
	// Setting a deadline fails only on a closed connection, and then the write does too.
	_ = r.conn.SetReadDeadline(time.Now().Add(IdleTimeout))
	_ = r.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, err := encoded.WriteTo(r.conn)
	_ = r.conn.SetWriteDeadline(time.Time{})
	return err
}
