package client

import (
	"context"
	"net/http"

	"loggia/api/v1"
)

// Activity returns a page of the activity log, limited to what the caller may read.
func (c *Client) Activity(ctx context.Context, q v1.ActivityQuery) (v1.ActivityPage, error) {
	return fetch[v1.ActivityPage](ctx, c, "/v1/activity", q.Values())
}

// VerifyActivity has the node check the hash chain of its copy of the activity log.
func (c *Client) VerifyActivity(ctx context.Context) (v1.ActivityVerified, error) {
	var out v1.ActivityVerified
	err := c.do(ctx, call{method: http.MethodPost, path: "/v1/activity/verify", out: &out})
	return out, err
}
