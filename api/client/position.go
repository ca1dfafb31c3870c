package client

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"loggia/api/v1"
)

// positions is what a client has seen of the cluster's history. Nodes enforce it: see v1.MinPositionHeader.
type positions struct {
	mu      sync.Mutex
	newest  v1.Position
	revoked v1.Position // of the last response that refused a revoked version

	stale staleReads
}

// required returns the position that a node needs to serve a call.
//
// Writes and uploads need none, since the leader decides them. A disk's content is verified against its root, so only
// a known revocation excludes a node: a running guest must not stall because a site lacks an unrelated entry.
func (p *positions) required(k call) v1.Position {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case k.content:
		return p.revoked
	case k.method == get && !k.pin, k.path == "/v1/agent/sync": // its cursor is a read
		return p.newest
	}
	return v1.Position{}
}

// note records the position of a response to a call that required the given one.
func (p *positions) note(k call, required v1.Position, resp *http.Response) {
	p.stale.note(k, resp)
	var got v1.Position
	revoked := resp.StatusCode == http.StatusGone
	if got.UnmarshalText([]byte(resp.Header.Get(v1.PositionHeader))) != nil || k.content && !revoked {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !got.Includes(required) && p.newest == required { // a leader has confirmed this node, so the history was replaced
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

// Position returns the newest state that the client has seen. It reads no older state from any node, unless a leader
// confirms that state as current, as in a cluster that was built again. Nodes of releases up to 0.3.0 take no part.
func (c *Client) Position() v1.Position {
	c.seen.mu.Lock()
	defer c.seen.mu.Unlock()
	return c.seen.newest
}

// Require makes the client continue from the Position of an earlier one, unless it has seen a newer state or another
// cluster.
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
