package main

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// link counts the bytes that its connections receive, and limits their common rate.
type link struct {
	rate  atomic.Int64 // bytes per second; 0 is unlimited
	bytes atomic.Int64

	mu   sync.Mutex
	free time.Time
}

// linkBurst is how much unused time a link can make up for, because sleeps end late.
const linkBurst = 20 * time.Millisecond

func newLink(rate int64) *link {
	l := &link{}
	l.rate.Store(rate)
	return l
}

func (l *link) pass(n int) {
	l.bytes.Add(int64(n))
	rate := l.rate.Load()
	if rate == 0 {
		return
	}
	l.mu.Lock()
	if earliest := time.Now().Add(-linkBurst); l.free.Before(earliest) {
		l.free = earliest
	}
	l.free = l.free.Add(time.Duration(int64(n) * int64(time.Second) / rate))
	wait := time.Until(l.free)
	l.mu.Unlock()
	time.Sleep(wait)
}

// dial gives a limited connection a small receive buffer, or the kernel would take megabytes on its behalf.
func (l *link) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	if l.rate.Load() > 0 {
		d.Control = func(_, _ string, raw syscall.RawConn) error {
			var err error
			controlErr := raw.Control(func(fd uintptr) {
				err = errors.Join(syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 64<<10),
					syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460))
			})
			return errors.Join(controlErr, err)
		}
	}
	c, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return linkConn{c, l}, nil
}

type linkConn struct {
	net.Conn
	link *link
}

func (c linkConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.link.pass(n)
	return n, err
}

// relay forwards connections to a server, whose responses cross a link.
type relay struct {
	link
	delay   atomic.Int64 // of requests, in nanoseconds
	address string
	stop    context.CancelFunc // also closes the connections
}

func startRelay(ctx context.Context, server string) (*relay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &relay{address: listener.Addr().String()}
	ctx, r.stop = context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.forward(ctx, client, server)
		}
	}()
	return r, nil
}

func (r *relay) forward(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	server, err := r.dial(ctx, "tcp", address)
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	go func() {
		defer server.Close()
		_, _ = io.Copy(delayed{server, r}, client)
	}()
	_, _ = io.Copy(client, server)
}

// delayed is the server's side of a relay. Requests are small, so a pause before each write acts as a round trip.
type delayed struct {
	io.Writer
	relay *relay
}

func (d delayed) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(d.relay.delay.Load()))
	return d.Writer.Write(p)
}
