package admission

import (
	"context"
	"sync"
	"time"
)

// StallTimeout is the usual Options.StallTimeout for transfers.
const StallTimeout = 20 * time.Second

// Client is the remote side for which slots are held, possibly of several limiters. It starts out active.
type Client struct {
	// Evict must make the holder release the client's slots soon. It is called at most once, and only while the client
	// is idle. It must not block or call a Limiter or the Client.
	Evict func()
	// Extra is set for a request that the client can easily do without. It is evicted after 1/8 of the stall timeout.
	Extra bool

	mu        sync.Mutex
	idleSince time.Time
	evicted   bool
}

// MarkIdle records that the holder has been waiting for the client since the given time.
func (c *Client) MarkIdle(since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idleSince = since
}

// MarkActive ends the idle time. It returns false if the client was evicted.
func (c *Client) MarkActive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idleSince = time.Time{}
	return !c.evicted
}

// idleTime is 0 for a client that cannot be evicted.
func (c *Client) idleTime() time.Duration {
	if c == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.evicted || c.idleSince.IsZero() {
		return 0
	}
	return time.Since(c.idleSince)
}

// stallTime is the idle time that counts toward an eviction.
func (c *Client) stallTime() time.Duration {
	if c != nil && c.Extra {
		return 8 * c.idleTime()
	}
	return c.idleTime()
}

func (c *Client) evictIfIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.evicted || c.idleSince.IsZero() {
		return false
	}
	c.evicted = true
	c.Evict()
	return true
}

type requestKey struct{}

// WithClient returns a context whose work is done for the given owner and client.
func WithClient(ctx context.Context, owner Owner, c *Client) context.Context {
	return context.WithValue(ctx, requestKey{}, Request{Owner: owner, Client: c})
}

// RequestFor returns a request in the name of the context's client. Work without one shares the zero Owner.
func RequestFor(ctx context.Context, weight int64) Request {
	r, _ := ctx.Value(requestKey{}).(Request)
	r.Weight = weight
	return r
}
