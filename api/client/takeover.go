package client

import (
	"context"

	v1 "loggia/api/v1"
)

// LaterChanges lists the changes that a recovery has lost: those that the stores' catalogs record, but that were made
// after the state from which the cluster was recovered.
func (c *Client) LaterChanges(ctx context.Context) (v1.LaterChanges, error) {
	var out v1.LaterChanges
	err := c.do(ctx, call{method: post, path: "/v1/takeover/list", out: &out})
	return out, err
}

// AdoptKey takes over a lost change of the kind v1.LaterKey: the store's region then uses the wrapped data key that the
// store has.
func (c *Client) AdoptKey(ctx context.Context, r v1.AdoptKeyRequest) error {
	return c.do(ctx, call{method: post, path: "/v1/takeover/adopt-key", in: r})
}

// DismissLaterChanges discards the lost changes that the given stores record. Garbage collection may then delete the
// versions that were published after the recovered state.
func (c *Client) DismissLaterChanges(ctx context.Context, r v1.DismissRequest) error {
	return c.do(ctx, call{method: post, path: "/v1/takeover/dismiss", in: r})
}
