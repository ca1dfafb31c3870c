package client

import (
	"context"

	"loggia/api/v1"
)

// CreateHostJoinToken creates a join token for hosts, and returns it with its secret.
func (c *Client) CreateHostJoinToken(ctx context.Context, r v1.HostJoinTokenRequest) (v1.HostJoinToken, error) {
	return send[v1.HostJoinToken](ctx, c, post, "/v1/host-join-tokens", r)
}

// HostJoinTokens lists the subscription's join tokens that have not expired, oldest first.
func (c *Client) HostJoinTokens(ctx context.Context) ([]v1.HostJoinToken, error) {
	list, err := fetch[v1.List[v1.HostJoinToken]](ctx, c, "/v1/host-join-tokens", nil)
	return list.Value, err
}

// RevokeHostJoinToken deletes a join token. The hosts that have joined with it stay.
func (c *Client) RevokeHostJoinToken(ctx context.Context, id string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "host-join-tokens", id)})
}

// JoinHost adds a host with a join token. The client needs no credential.
func (c *Client) JoinHost(ctx context.Context, r v1.HostJoinRequest) (v1.HostJoinResult, error) {
	return send[v1.HostJoinResult](ctx, c, post, "/v1/agent/join", r)
}
