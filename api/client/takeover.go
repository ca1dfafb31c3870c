package client

import (
	"context"

	v1 "loggia/api/v1"
)

// LaterChanges lists what the stores know of the time after the state from which the cluster was recovered.
func (c *Client) LaterChanges(ctx context.Context) (v1.LaterChanges, error) {
	var out v1.LaterChanges
	err := c.do(ctx, call{method: post, path: "/v1/takeover/list", out: &out})
	return out, err
}

// AdoptKey takes over a later change of the kind v1.LaterKey.
func (c *Client) AdoptKey(ctx context.Context, r v1.AdoptKeyRequest) error {
	return c.do(ctx, call{method: post, path: "/v1/takeover/adopt-key", in: r})
}

// DismissLaterChanges gives up the later changes that some stores know. Garbage collection may then delete later versions.
func (c *Client) DismissLaterChanges(ctx context.Context, r v1.DismissRequest) error {
	return c.do(ctx, call{method: post, path: "/v1/takeover/dismiss", in: r})
}
