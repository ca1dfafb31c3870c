package client

import (
	"context"
	"net/url"

	"loggia/api/v1"
)

func channelPath(g, i string, more ...string) string {
	return escape(append([]string{"v1", "galleries", g, "images", i, "channels"}, more...)...)
}

// Channels lists the channels of an image or application.
func (c *Client) Channels(ctx context.Context, g, i string) (v1.List[v1.Channel], error) {
	return fetch[v1.List[v1.Channel]](ctx, c, channelPath(g, i), nil)
}

// Channel returns one channel.
func (c *Client) Channel(ctx context.Context, g, i, name string) (v1.Channel, error) {
	return fetch[v1.Channel](ctx, c, channelPath(g, i, name), nil)
}

// ChannelHistory lists the recent moves of a channel, newest first.
func (c *Client) ChannelHistory(ctx context.Context, g, i, name string) (v1.List[v1.ChannelMove], error) {
	return fetch[v1.List[v1.ChannelMove]](ctx, c, channelPath(g, i, name, "history"), nil)
}

// ChannelHistoryWithRollouts is ChannelHistory with the starts, halts and aborts of the rollouts that were halted or aborted.
func (c *Client) ChannelHistoryWithRollouts(ctx context.Context, g, i, name string) (v1.List[v1.ChannelMove], error) {
	return fetch[v1.List[v1.ChannelMove]](ctx, c, channelPath(g, i, name, "history"), url.Values{"rollouts": {"true"}})
}

// SetChannel creates or moves a channel.
func (c *Client) SetChannel(ctx context.Context, g, i, name string, r v1.ChannelRequest, p Precondition) (v1.Channel, error) {
	return store[v1.Channel](ctx, c, channelPath(g, i, name), r, p)
}

// RollbackChannel moves a channel back to the version that it had before.
func (c *Client) RollbackChannel(ctx context.Context, g, i, name string, r v1.ChannelRollback, p Precondition) (v1.Channel, error) {
	var out v1.Channel
	err := c.do(ctx, call{method: post, path: channelPath(g, i, name, "rollback"), in: r, out: &out, header: p.header()})
	return out, err
}

// DeleteChannel deletes a channel. Its versions remain.
func (c *Client) DeleteChannel(ctx context.Context, g, i, name string, p Precondition) error {
	return c.do(ctx, call{method: remove, path: channelPath(g, i, name), header: p.header()})
}

// RevokeVersion makes every read of a version fail with gallery.ErrRevoked and the reason.
func (c *Client) RevokeVersion(ctx context.Context, g, i, v, reason string) (v1.Version, error) {
	return store[v1.Version](ctx, c, versionPath(g, i, v, "revocation"), v1.Revocation{Reason: reason}, Precondition{})
}

// UndoRevocation makes a revoked version readable again.
func (c *Client) UndoRevocation(ctx context.Context, g, i, v string) (v1.Version, error) {
	var out v1.Version
	err := c.do(ctx, call{method: remove, path: versionPath(g, i, v, "revocation"), out: &out})
	return out, err
}

// RemovalImpact names the regions that deleting or revoking a version would leave without "latest" or a channel.
func (c *Client) RemovalImpact(ctx context.Context, g, i, v string) (v1.List[v1.Warning], error) {
	return fetch[v1.List[v1.Warning]](ctx, c, versionPath(g, i, v, "impact"), nil)
}

// Fallbacks names the versions that "latest" and channels would return to if a version were revoked.
func (c *Client) Fallbacks(ctx context.Context, g, i, v string) (v1.List[v1.Fallback], error) {
	return fetch[v1.List[v1.Fallback]](ctx, c, versionPath(g, i, v, "fallbacks"), nil)
}
