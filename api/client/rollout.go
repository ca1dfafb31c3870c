package client

import (
	"context"
	"net/url"

	"loggia/api/v1"
)

func (c *Client) changeRollout(ctx context.Context, path string, in any, p Precondition) (out v1.WaveRollout, err error) {
	err = c.do(ctx, call{method: post, path: path, in: in, out: &out, header: p.header()})
	return out, err
}

// StartRollout starts to give a version to a channel's hosts in waves. The precondition is on the channel.
func (c *Client) StartRollout(ctx context.Context, g, i, channel string, r v1.WaveRolloutRequest,
	p Precondition) (v1.WaveRollout, error) {
	return c.changeRollout(ctx, channelPath(g, i, channel, "rollout"), r, p)
}

// PauseRollout keeps a rollout's version from the hosts that have not begun with it.
func (c *Client) PauseRollout(ctx context.Context, g, i, channel string, p Precondition) (v1.WaveRollout, error) {
	return c.changeRollout(ctx, channelPath(g, i, channel, "rollout", "pause"), nil, p)
}

// ResumeRollout continues a paused or halted rollout.
func (c *Client) ResumeRollout(ctx context.Context, g, i, channel string, r v1.RolloutResume, p Precondition) (v1.WaveRollout, error) {
	return c.changeRollout(ctx, channelPath(g, i, channel, "rollout", "resume"), r, p)
}

// PromoteRollout ends the soak of a running rollout, which then starts its next wave or moves the channel.
func (c *Client) PromoteRollout(ctx context.Context, g, i, channel string, r v1.RolloutPromotion,
	p Precondition) (v1.WaveRollout, error) {
	return c.changeRollout(ctx, channelPath(g, i, channel, "rollout", "promote"), r, p)
}

// AbortRollout ends a rollout. Its hosts return to the channel's version.
func (c *Client) AbortRollout(ctx context.Context, g, i, channel string, p Precondition) (v1.WaveRollout, error) {
	return c.AbortRolloutWithReason(ctx, g, i, channel, "", p)
}

// AbortRolloutWithReason is AbortRollout with a reason for the channel's history and the activity log.
func (c *Client) AbortRolloutWithReason(ctx context.Context, g, i, channel, reason string, p Precondition) (out v1.WaveRollout, err error) {
	abort := call{method: post, path: channelPath(g, i, channel, "rollout", "abort"), out: &out, header: p.header()}
	if reason != "" {
		abort.query = url.Values{"reason": {reason}}
	}
	err = c.do(ctx, abort)
	return out, err
}

// WaveRollout returns a channel's last rollout. It is a strong read, for the reason given at Rollouts.
func (c *Client) WaveRollout(ctx context.Context, g, i, channel string) (v1.WaveRollout, error) {
	return fetch[v1.WaveRollout](ctx, c, channelPath(g, i, channel, "rollout"), url.Values{"consistency": {"strong"}})
}

// WaveRollouts lists the last rollout of each channel in the subscription.
func (c *Client) WaveRollouts(ctx context.Context) (v1.List[v1.WaveRollout], error) {
	return fetch[v1.List[v1.WaveRollout]](ctx, c, "/v1/wave-rollouts", nil)
}

// PinHost holds a host on a version that its channel has served.
func (c *Client) PinHost(ctx context.Context, name, g, i, version string) (out v1.Host, err error) {
	err = c.do(ctx, call{method: put, path: escape("v1", "hosts", name, "pins", g, i), in: v1.HostPinRequest{Version: version}, out: &out})
	return out, err
}

// UnpinHost lets a host follow its channel again.
func (c *Client) UnpinHost(ctx context.Context, name, g, i string) (out v1.Host, err error) {
	err = c.do(ctx, call{method: remove, path: escape("v1", "hosts", name, "pins", g, i), out: &out})
	return out, err
}

// RetryHost ends the backoff of a failed host.
func (c *Client) RetryHost(ctx context.Context, name string) (out v1.Host, err error) {
	err = c.do(ctx, call{method: post, path: hostPath(name) + "/retry", out: &out})
	return out, err
}
