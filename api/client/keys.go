package client

import (
	"context"

	"loggia/api/v1"
)

// ClusterKeys returns the trusted CAs and the state of key rotations.
func (c *Client) ClusterKeys(ctx context.Context) (v1.ClusterKeys, error) {
	return fetch[v1.ClusterKeys](ctx, c, "/v1/keys", nil)
}

// RotateKey runs one step of a CA or gossip key rotation.
func (c *Client) RotateKey(ctx context.Context, r v1.RotateRequest) (v1.ClusterKeys, error) {
	var out v1.ClusterKeys
	err := c.do(ctx, call{method: post, path: "/v1/keys/rotate", in: r, out: &out})
	return out, err
}
