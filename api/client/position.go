package client

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"loggia/api/v1"
)

// positions records the newest cluster state that a client has seen. The client sends it with its reads, so that a node
// that lags behind does not serve older state; see v1.MinPositionHeader.
type positions struct {
	mu      sync.Mutex
	newest  v1.Position
	revoked v1.Position // of the last response that refused a revoked version

	stale staleReads
}

// required returns the position that a node must have reached to serve a call.
//
// Writes and uploads require no position, since the leader decides them. A disk's content is verified against its root,
// so a read of content only requires the node to know the last revocation that the client has seen. A running guest
// must not stall because a site lacks an unrelated Raft log entry.
func (p *positions) required(k call) v1.Position {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case k.content:
		return p.revoked
	case k.method == get && !k.pin, k.path == "/v1/agent/sync": // a sync is a POST, but its response reads the state
		return p.newest
	}
	return v1.Position{}
}

// note records the position that a response reports. required is the position that the request demanded.
func (p *positions) note(k call, required v1.Position, resp *http.Response) {
	p.stale.note(k, resp)
	var got v1.Position
	revoked := resp.StatusCode == http.StatusGone
	if got.UnmarshalText([]byte(resp.Header.Get(v1.PositionHeader))) != nil || k.content && !revoked {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// A node serves a request without the required position only if a leader has confirmed its state as current. The
	// cluster's history was therefore replaced, and the positions seen so far no longer apply.
	if !got.Includes(required) && p.newest == required {
		p.newest = got
		p.revoked = v1.Position{}
	}
	if got.Includes(p.newest) {
		p.newest = got
	}
	if revoked && got.Includes(p.revoked) {
		p.revoked = got
	}
}

// Position returns the newest cluster state that the client has seen. The client reads no older state from any node,
// unless a leader confirms that state as current, as in a cluster that was rebuilt.
func (c *Client) Position() v1.Position {
	c.seen.mu.Lock()
	defer c.seen.mu.Unlock()
	return c.seen.newest
}

// Require makes the client demand at least the state p, which is the Position of an earlier client. It does nothing if
// this client has already seen a newer state or another cluster.
func (c *Client) Require(p v1.Position) {
	c.seen.mu.Lock()
	defer c.seen.mu.Unlock()
	if p.Includes(c.seen.newest) {
		c.seen.newest = p
	}
}

// Target describes the addresses, subscription and resource group that the client uses. It is a key for saved state.
func (c *Client) Target() string {
	parts := []string{c.subscription, c.resourceGroup}
	for _, base := range c.bases[:c.given] {
		parts = append(parts, base.Host)
	}
	return strings.Join(parts, " ")
}

// CurrentVersion is Version as a strong read: it fails with gallery.ErrNoLeader rather than return stale state.
func (c *Client) CurrentVersion(ctx context.Context, g, i, v string) (v1.Version, error) {
	return fetch[v1.Version](ctx, c, versionPath(g, i, v), url.Values{"consistency": {"strong"}})
}

// CurrentMe is Me as a strong read. It waits for a node with a leader for as long as a write does.
func (c *Client) CurrentMe(ctx context.Context) (v1.Identity, error) {
	return fetch[v1.Identity](ctx, c, "/v1/acl/me", url.Values{"consistency": {"strong"}})
}
