package port

import (
	"container/list"
	"context"
	"net"
	"sync"
)

// queue is a listener of connections that were accepted elsewhere.
type queue struct {
	ctx   context.Context
	addr  net.Addr
	conns chan net.Conn
	stop  context.CancelFunc
}

func newQueue(ctx context.Context, addr net.Addr) *queue {
	ctx, cancel := context.WithCancel(ctx)
	return &queue{ctx: ctx, addr: addr, conns: make(chan net.Conn), stop: cancel}
}

// enqueue blocks until the connection is accepted. It returns false if ctx ends or the queue is closed first.
func (q *queue) enqueue(ctx context.Context, c net.Conn) bool {
	select {
	case q.conns <- c:
		return true
	case <-q.ctx.Done():
	case <-ctx.Done():
	}
	return false
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (q *queue) Close() error {
	q.stop()
	return nil
}

func (q *queue) Addr() net.Addr { return q.addr }

// pending limits the number of connections that are in the handshake or waiting to be accepted. At the limit it closes
// the oldest, so idle clients cannot block new ones.
type pending struct {
	max   int
	mu    sync.Mutex
	conns list.List
}

// add tracks a connection until done is called.
func (p *pending) add(c net.Conn) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns.Len() >= p.max {
		p.conns.Remove(p.conns.Front()).(net.Conn).Close()
	}
	e := p.conns.PushBack(c)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.conns.Remove(e) // a no-op if it was evicted
	}
}

// abortingConn also ends a handshake's wait for admission when it is closed.
type abortingConn struct {
	net.Conn
	abort context.CancelFunc
}

func (c abortingConn) Close() error { c.abort(); return c.Conn.Close() }
