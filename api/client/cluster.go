package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/paging"
)

// Status returns an overview of the cluster.
func (c *Client) Status(ctx context.Context) (v1.Status, error) {
	return fetch[v1.Status](ctx, c, "/v1/status", nil)
}

// Regions lists the regions and their stores.
func (c *Client) Regions(ctx context.Context) (v1.List[v1.Region], error) {
	return fetch[v1.List[v1.Region]](ctx, c, "/v1/regions", nil)
}

// Region returns one region.
func (c *Client) Region(ctx context.Context, name string) (v1.Region, error) {
	return fetch[v1.Region](ctx, c, escape("v1", "regions", name), nil)
}

// RemoveRegion removes a region. With lost, it does so even if the region has the last replica of a version, and the
// response lists those versions. It then fails with ErrInUse while the region responds and has a readable replica.
func (c *Client) RemoveRegion(ctx context.Context, name string, lost bool) (v1.RegionRemoved, error) {
	q := url.Values{}
	if lost {
		q.Set("lost", "true")
	}
	var out v1.RegionRemoved
	return out, c.do(ctx, call{method: remove, path: escape("v1", "regions", name), query: q, out: &out})
}

// ReadBackRegion prepares the removal of a region. For each disk that the region holds, it has the cluster read and
// verify a replica in another region. Repeat the call until the result's Waiting is 0. It fails with ErrInUse if the
// region is still needed, and with ErrNotFound before cluster version 15.
func (c *Client) ReadBackRegion(ctx context.Context, name string) (v1.RegionReadBack, error) {
	var out v1.RegionReadBack
	return out, c.do(ctx, call{method: post, path: escape("v1", "regions", name, "read-back"), out: &out})
}

// Members lists the nodes of the cluster.
func (c *Client) Members(ctx context.Context) (v1.List[v1.Member], error) {
	return fetch[v1.List[v1.Member]](ctx, c, "/v1/members", nil)
}

// RemoveMember removes a node permanently. Its id cannot rejoin.
func (c *Client) RemoveMember(ctx context.Context, id string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "members", id)})
}

// ForceRemoveMember is like RemoveMember, but removes the node even if it may have the only usable encryption key.
func (c *Client) ForceRemoveMember(ctx context.Context, id string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "members", id), query: url.Values{"force": {"true"}}})
}

// JoinToken creates a token with which one node may join.
func (c *Client) JoinToken(ctx context.Context, r v1.JoinTokenRequest) (v1.JoinToken, error) {
	var out v1.JoinToken
	return out, c.do(ctx, call{method: post, path: "/v1/join-tokens", in: r, out: &out})
}

// JoinTokens lists the join tokens of nodes that are neither used nor expired, oldest first and without their text.
func (c *Client) JoinTokens(ctx context.Context) ([]v1.JoinToken, error) {
	list, err := fetch[v1.List[v1.JoinToken]](ctx, c, "/v1/join-tokens", nil)
	return list.Value, err
}

// RevokeJoinToken deletes a join token of nodes.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "join-tokens", id)})
}

// NodeTokens lists the valid operator tokens that were written to, or issued from, the data directory of a node, or those
// of a region. One of the two names must be empty. The client needs an operator token.
func (c *Client) NodeTokens(ctx context.Context, node, region string) ([]v1.NodeToken, error) {
	query := url.Values{"node": {node}}
	if region != "" {
		query = url.Values{"region": {region}}
	}
	list, err := fetch[v1.List[v1.NodeToken]](ctx, c, "/v1/node-tokens", query)
	return list.Value, err
}

// TokenDependents returns what stops working when an access token is deleted.
func (c *Client) TokenDependents(ctx context.Context, id string) (v1.TokenDependents, error) {
	return fetch[v1.TokenDependents](ctx, c, escape("v1", "tokens", id, "dependents"), nil)
}

// Tokens lists the access tokens, without their secrets.
func (c *Client) Tokens(ctx context.Context) (v1.List[v1.Token], error) {
	return fetch[v1.List[v1.Token]](ctx, c, "/v1/tokens", nil)
}

// CreateToken creates an access token. Only this response contains its secret.
func (c *Client) CreateToken(ctx context.Context, r v1.TokenRequest) (v1.Token, error) {
	var out v1.Token
	return out, c.do(ctx, call{method: post, path: "/v1/tokens", in: r, out: &out})
}

// DeleteToken revokes an access token.
func (c *Client) DeleteToken(ctx context.Context, id string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "tokens", id)})
}

// RaftPeers lists the servers in the Raft configuration.
func (c *Client) RaftPeers(ctx context.Context) (v1.List[v1.RaftPeer], error) {
	return fetch[v1.List[v1.RaftPeer]](ctx, c, "/v1/raft/peers", nil)
}

// TransferLeadership asks the leader to transfer its role to another voter.
func (c *Client) TransferLeadership(ctx context.Context) error {
	// Naming the leader makes a retry harmless. The caller may lack the permission to look it up.
	peers, err := c.RaftPeers(ctx)
	if err != nil && !errors.Is(err, gallery.ErrForbidden) {
		return err
	}
	query := url.Values{}
	for _, p := range peers.Value {
		if p.Leader {
			query.Set("from", p.ID)
		}
	}
	return c.do(ctx, call{method: post, path: "/v1/raft/transfer", query: query, in: struct{}{}})
}

// TransferLeadershipTo makes a voter the leader. node is its ID, its address, or its region if it is alone there.
func (c *Client) TransferLeadershipTo(ctx context.Context, node string) error {
	return c.do(ctx, call{method: post, path: escape("v1", "raft", "transfer", node), in: struct{}{}})
}

// RegionLinks lists the network links that are in use or down, the failed ones first. If region is not empty, only
// those with an end in it are listed.
func (c *Client) RegionLinks(ctx context.Context, region string) (v1.List[v1.RegionLink], error) {
	query := url.Values{}
	if region != "" {
		query.Set("region", region)
	}
	return fetch[v1.List[v1.RegionLink]](ctx, c, "/v1/region-links", query)
}

// Promote promotes a non-voter to a voter.
func (c *Client) Promote(ctx context.Context, id string) error {
	return c.do(ctx, call{method: post, path: "/v1/raft/promote", in: v1.PromoteRequest{ID: id}})
}

// Backup opens a backup of the node's current cluster state. It is not verified until it is restored or read. The
// caller closes it.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	resp, err := c.openRetrying(ctx, call{method: post, path: "/v1/backup", stream: "application/octet-stream", slow: slowCall})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// ClusterKeys returns the trusted CAs and the state of key rotations.
func (c *Client) ClusterKeys(ctx context.Context) (v1.ClusterKeys, error) {
	return fetch[v1.ClusterKeys](ctx, c, "/v1/keys", nil)
}

// RotateKey runs one step of a CA or gossip key rotation.
func (c *Client) RotateKey(ctx context.Context, r v1.RotateRequest) (v1.ClusterKeys, error) {
	var out v1.ClusterKeys
	err := c.do(ctx, call{method: post, path: "/v1/keys/rotate", in: r, out: &out, slow: slowCall})
	return out, err
}

// ConsoleLink creates a one-time login link for the web console.
func (c *Client) ConsoleLink(ctx context.Context) (v1.ConsoleLink, error) {
	var out v1.ConsoleLink
	err := c.do(ctx, call{method: post, path: "/ui/auth/links", header: map[string]string{"Loggia-Console": "1"}, out: &out})
	return out, err
}

// Activity returns a page of the activity log, limited to what the caller may read.
func (c *Client) Activity(ctx context.Context, q v1.ActivityQuery) (v1.ActivityPage, error) {
	var out v1.ActivityPage
	err := c.do(ctx, call{method: get, path: "/v1/activity", query: q.Values(), out: &out, slow: slowCall})
	if err == nil && out.Next != 0 && !leadsOn(q, out.Next) {
		return v1.ActivityPage{}, paging.ErrRepeated
	}
	return out, err
}

// leadsOn reports whether a cursor comes after that of a query.
func leadsOn(q v1.ActivityQuery, next uint64) bool {
	if q.OldestFirst {
		return next > q.Cursor
	}
	return q.Cursor == 0 || next < q.Cursor
}

// VerifyActivity has the node check the hash chain of its copy of the activity log.
func (c *Client) VerifyActivity(ctx context.Context) (v1.ActivityVerified, error) {
	var out v1.ActivityVerified
	err := c.do(ctx, call{method: http.MethodPost, path: "/v1/activity/verify", out: &out, slow: slowCall})
	return out, err
}

// ResumeDownloads lets hosts download again after a recovery or restore with --hold-downloads.
func (c *Client) ResumeDownloads(ctx context.Context) error {
	return c.do(ctx, call{method: post, path: "/v1/downloads/resume"})
}

// QueryStatus is Status with filters and paging.
func (c *Client) QueryStatus(ctx context.Context, q v1.StatusQuery) (v1.Status, error) {
	page, err := fetch[v1.Status](ctx, c, "/v1/status", q.Values())
	if err == nil && page.Next != "" && page.Next == q.After {
		return v1.Status{}, paging.ErrRepeated
	}
	return page, err
}
