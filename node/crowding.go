package node

import (
	"container/list"
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/cluster/port"
	"loggia/gallery"
)

const (
	// minIdleTime is how long a connection must have been idle before it may be closed. Until then, its client is
	// probably about to send another request.
	minIdleTime = time.Second
	// closedAtOnce is how many idle connections are closed for each connection that is accepted while file descriptors
	// are scarce.
	closedAtOnce = 16
)

// idleConns tracks the HTTP connections that wait for a request, so that the node can close them before it runs out of
// descriptors. The zero value is ready for use, and is safe for concurrent use.
type idleConns struct {
	mu      sync.Mutex
	order   list.List // of idleConn, longest idle first
	entries map[net.Conn]*list.Element
}

type idleConn struct {
	conn  net.Conn
	since time.Time
}

// track records which connections are idle. It is the ConnState callback of an http.Server.
func (c *idleConns) track(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[conn]; e != nil {
		c.order.Remove(e)
		delete(c.entries, conn)
	}
	if state != http.StateIdle {
		return
	}

	if c.entries == nil {
		c.entries = map[net.Conn]*list.Element{}
	}
	c.entries[conn] = c.order.PushBack(idleConn{conn, time.Now()})
}

// closeOldest closes the connections that have been idle longest. It does not block.
func (c *idleConns) closeOldest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for range closedAtOnce {
		e := c.order.Front()
		if e == nil || time.Since(e.Value.(idleConn).since) < minIdleTime {
			return
		}
		conn := c.order.Remove(e).(idleConn).conn
		delete(c.entries, conn)
		go conn.Close() // TLS sends an alert, which can wait for the client
	}
}

type crowdedKey struct{}

// withCrowding records in a connection's context whether descriptors were scarce when it was accepted.
func withCrowding(ctx context.Context, c net.Conn) context.Context {
	if port.Crowded(c) {
		return context.WithValue(ctx, crowdedKey{}, true)
	}
	return ctx
}

// sparingDescriptors wraps a handler to save file descriptors. A connection that was accepted while descriptors were
// scarce is closed after one response. A request on such a connection is refused if the client has marked it as beyond
// its usual parallelism (v1.ExtraHeader).
func sparingDescriptors(next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Context().Value(crowdedKey{}) == nil {
			next.ServeHTTP(w, r)
			return
		}

		w.Header().Set("Connection", "close")
		if r.Header.Get(v1.ExtraHeader) != "1" {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Retry-After", "1")
		respond.Error(log, w, r, &gallery.Error{
			Kind:    gallery.ErrLimit,
			Op:      "accept request",
			Message: "the node is close to its limit on open files; send fewer requests at once",
		})
	})
}
