package client

import (
	"context"

	"loggia/api/v1"
)

func retentionPath(g, i string) string { return escape("v1", "galleries", g, "images", i, "retention") }

// Retention returns a definition's retention policy and what it would do now.
func (c *Client) Retention(ctx context.Context, g, i string) (v1.Retention, error) {
	return fetch[v1.Retention](ctx, c, retentionPath(g, i), nil)
}

// PreviewRetention says what a policy would do, without storing it.
func (c *Client) PreviewRetention(ctx context.Context, g, i string, p v1.RetentionPolicy) (out v1.Retention, err error) {
	err = c.do(ctx, call{method: post, path: retentionPath(g, i) + "/preview", in: p, out: &out})
	return out, err
}

// PutRetention replaces a definition's retention policy.
func (c *Client) PutRetention(ctx context.Context, g, i string, p v1.RetentionPolicy) (v1.Retention, error) {
	return c.PutRetentionIf(ctx, g, i, p, Precondition{})
}

// PutRetentionIf is PutRetention with a condition on the definition's etag. Older servers ignore the condition.
func (c *Client) PutRetentionIf(ctx context.Context, g, i string, p v1.RetentionPolicy, when Precondition) (v1.Retention, error) {
	return store[v1.Retention](ctx, c, retentionPath(g, i), p, when)
}

// RemoveRetention removes a definition's retention policy.
func (c *Client) RemoveRetention(ctx context.Context, g, i string) error {
	return c.do(ctx, call{method: remove, path: retentionPath(g, i)})
}
