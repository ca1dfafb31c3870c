package port

import (
	"container/list"
	"net"
	"sync"
)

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
