package admission

import (
	"context"
	"sync"
	"time"
)

// StallTimeout is the usual Options.StallTimeout for transfers.
const StallTimeout = 20 * time.Second

// Client represents the remote peer on whose behalf slots are held. It may hold slots of several limiters. A new Client
// is active, not idle.
type Client struct {
	// Evict must make the holder release the client's slots soon. It is called at most once, and only while the client
	// is idle. It must not block or call a Limiter or the Client.
	Evict func()
	// Extra marks an optional request that the client can easily do without. Such a request can be evicted after 1/8 of
	// the stall timeout.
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

// idleTime returns how long the client has been idle. It returns 0 if the client is nil, active or already evicted.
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

// RequestFor returns a request for the owner and client that WithClient has stored in ctx. All requests whose context
// has none are charged to the zero Owner.
func RequestFor(ctx context.Context, weight int64) Request {
	r, _ := ctx.Value(requestKey{}).(Request)
	r.Weight = weight
	return r
}
