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

// WithdrawVersion takes over a lost change of the kind v1.LaterDeletion. RestoreVersion undoes it.
func (c *Client) WithdrawVersion(ctx context.Context, r v1.WithdrawVersionRequest) error {
	return c.do(ctx, call{method: post, path: "/v1/takeover/withdraw-version", in: r})
}

// RestoreChannel takes over a lost change of the kind v1.LaterChannel.
func (c *Client) RestoreChannel(ctx context.Context, r v1.RestoreChannelRequest) error {
	return c.do(ctx, call{method: post, path: "/v1/takeover/restore-channel", in: r})
}

// AdoptDisk starts or polls the adoption of a later version's disk. The cluster gives up an adoption that is not polled
// for a minute.
func (c *Client) AdoptDisk(ctx context.Context, r v1.AdoptDiskRequest) (v1.DiskAdoption, error) {
	var out v1.DiskAdoption
	err := c.do(ctx, call{method: post, path: "/v1/takeover/adopt-disk", in: r, out: &out})
	return out, err
}
